"""Graphs in one namespace whose names share a prefix or produce the same object names."""

from tests.source.source_repo import SourceRepo, codes, warning_codes


def graph(name: str, component: str = "Frontend", namespace: str = "serving") -> str:
    return f"""\
apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {{name: {name}, namespace: {namespace}}}
spec:
  components:
  - name: {component}
    type: frontend
    podTemplate: {{spec: {{containers: [{{name: main, image: "dynamo:1.4.0"}}]}}}}
"""


def test_a_name_that_is_a_prefix_of_another_gets_a_warning(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": graph("chat"), "specs/b.yaml": graph("chat-eu")})
    source = repo.read()
    assert warning_codes(source) == [("specs/a.yaml", "PREFIX_SHARED")]
    assert len(source.specs) == 2


def test_unrelated_names_and_other_namespaces_get_no_warning(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": graph("chat"), "specs/b.yaml": graph("eu-chat")})
    repo.write({"specs/c.yaml": graph("chat-eu", namespace="edge")})
    assert warning_codes(repo.read()) == []


def test_two_graphs_that_generate_the_same_object_name_are_refused(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": graph("x", "eu-Frontend"), "specs/b.yaml": graph("x-eu")})
    source = repo.read()
    assert codes(source) == [("specs/a.yaml", "DUPLICATE_NAME"), ("specs/b.yaml", "DUPLICATE_NAME")]
    assert not source.specs


def test_an_object_too_large_for_etcd_is_refused(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a.yaml": f"{graph('chat')}      # \n" + f"  annotations: {{note: {'x' * 1_600_000}}}\n"}
    )
    assert codes(repo.read()) == [("specs/a.yaml", "RANGE")]
