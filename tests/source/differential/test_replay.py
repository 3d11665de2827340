"""A pipeline reads the objects that the real tool applied, or refuses the input by name."""

from contextlib import chdir
from copy import replace
from pathlib import Path
from typing import NamedTuple

import pytest
import yaml

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import with_at
from gitops_rollout.api.semantics.flux_variables import Variables, list_open_variables
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from tests import gitrepo
from tests.cli.shell import run
from tests.programs import program
from tests.source.differential.cases import CASES, SYNC
from tests.source.differential.comparison import read_recording, reduce_objects
from tests.source.helm.charts import helm_reader
from tests.source.helm.origins import document

pytestmark = pytest.mark.slow

OWN_API = "gitops-rollout.io/v1alpha1"


class Outcome(NamedTuple):
    objects: list
    refusal: str
    warned_files: tuple = ()


def read(repo, paths, namespace, select):
    """`select` returns the keys of the objects to compare."""
    reader = helm_reader(repo, builder=KustomizeRunner(Path(program("kustomize"))))
    parser = replace(reader.parser, options=replace(reader.parser.options, default_namespace=namespace))
    source = repo.read(replace(reader, parser=parser, paths=tuple(paths)))
    return Outcome(
        [
            with_at(source.passthrough[key].value, ("metadata", "namespace"), key.namespace)
            for key in select(source)
        ],
        " ".join(problem.message for problem in source.problems),
        tuple(warning.file for warning in source.warnings),
    )


def read_release(repo, name):
    origin = {key: name if value == "@NS@" else value for key, value in CASES[name].origin.items()}
    repo.write({"specs/release.yaml": document(OWN_API, "ChartRelease", "chat", name, spec={"from": origin})})
    paths = ["specs"]
    if origin["kind"] == "HelmRelease":
        paths.append("app" if "app/release.yaml" in CASES[name].files else SYNC.partition("/")[0])
    return read(
        repo,
        paths,
        name,
        lambda source: (key for each in source.rendered_origins.values() for key in each.objects),
    )


def read_after_init(repo):
    checkout = repo.folder / "checkout"
    gitrepo.git(repo.bare, "clone", "--quiet", "--branch=main", str(repo.bare), str(checkout))
    with chdir(checkout):
        result = run("init")
    said = " ".join((result.out + result.err).split())
    if result.code or "Before `adopt --take`" in said:  # it names a field that holds the hand-over
        return Outcome([], said)
    files = {str(path.relative_to(checkout)): path.read_text() for path in checkout.rglob("*.yaml")}
    # Without its policy, the server is read as it is written.
    repo.write({path: "# none" if "kind: RevisionRollout" in text else text for path, text in files.items()})
    (pipeline,) = yaml.safe_load(files["gitops-rollout.yaml"])["pipelines"]
    namespace = pipeline.get("defaultNamespace", "default")
    return read(repo, pipeline["source"]["paths"], namespace, lambda source: source.passthrough)


def leave_to_flux(value, secret):
    """Fill in the variables of the Secret, as the output's Kustomization does."""
    return (
        yaml.safe_load(Variables(secret).substitute(emit(value))[0]) if list_open_variables(value) else value
    )


@pytest.mark.parametrize("name", CASES)
def test_pipeline_reads_what_the_real_tool_applies(repo, name):
    case = CASES[name]
    repo.write(case.fill(name, str(repo.bare)))
    outcome = read_release(repo, name) if case.origin else read_after_init(repo)
    if case.refusal:
        assert (outcome.objects, case.refusal in outcome.refusal) == ([], True), outcome.refusal
    elif case.warning:
        assert case.warning in outcome.warned_files
    else:
        assert outcome.refusal == ""
        applied = reduce_objects(leave_to_flux(value, case.secret) for value in outcome.objects)
        assert applied == read_recording(case.tool)[name]
