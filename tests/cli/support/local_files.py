"""Write and commit the files that `validate` and `diff` read."""

from tests import gitrepo
from tests.reconcile.support.specs import serving

PLAIN = serving().replace("  namespace: serving\n", "")


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def commit(folder, files):
    gitrepo.git(write(folder, files), "add", "--all")
    gitrepo.git(folder, "commit", "--quiet", "--allow-empty", "-m", "change")


def settings(fields):
    return f"pipelines: [{{source: {{url: /s}}, output: {{url: /o}}, {fields}}}]\n"
