"""`~` stands for the home folder in every local path of the settings and of the options."""

from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.cli.shell import run


def test_a_pass_reads_and_writes_under_the_home_folder(stable, tmp_path, monkeypatch):
    home, elsewhere = stable.source.parent, tmp_path / "elsewhere"
    elsewhere.mkdir()
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.chdir(elsewhere)
    repositories = f"source: {{url: ~/{stable.source.name}}}, output: {{url: ~/{stable.output.name}}}"
    (home / "settings.yaml").write_text(f"cache: ~/clones\npipelines: [{{{repositories}}}]")
    assert run("once", "--config=~/settings.yaml").code == 0
    assert (home / "clones").is_dir()
    assert list(elsewhere.iterdir()) == []


def test_only_local_paths_are_expanded(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/home/ada")
    (tmp_path / "settings.yaml").write_text("""
        kustomize: ~/bin/kustomize
        pipelines:
        - source: {url: "git@example.com:~/specs", paths: [~/specs]}
          output: {url: "https://example.com/~ada/rollouts", caFile: ~/ca.pem}
          cluster: {context: ~test, kubeconfig: ~/.kube/config}
    """)
    settings = load_settings(tmp_path / "settings.yaml")
    (pipeline,) = settings.pipelines
    local = (settings.kustomize, pipeline.output.ca_file, pipeline.cluster.kubeconfig)
    assert local == ("/home/ada/bin/kustomize", "/home/ada/ca.pem", "/home/ada/.kube/config")
    assert (pipeline.source.url, pipeline.source.paths) == ("git@example.com:~/specs", ("~/specs",))
    assert pipeline.output.url == "https://example.com/~ada/rollouts"
