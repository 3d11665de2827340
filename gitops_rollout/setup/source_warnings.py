"""Name the values of the source that would not reach the cluster as the user expects."""

from dataclasses import replace

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.setup.proposal.result import Proposal
from gitops_rollout.source.survey.folders import SourceFiles


def with_warnings(proposal: Proposal, files: SourceFiles) -> Proposal:
    """Add a task for each placeholder, such as `${VERSION}` in an image, with the files that have it."""
    files = files.with_files(proposal.files)
    places: dict[str, set[str]] = {}
    for pipeline in read_settings(proposal.settings).pipelines:
        if all(map(files.has_files, pipeline.source.paths)):
            for warning in files.read(pipeline).warnings:
                if warning.code == "PLACEHOLDER":
                    places.setdefault(warning.message, set()).add(warning.file)
    tasks = [f"{first_few(sorted(names))}: {message}." for message, names in places.items()]
    return replace(proposal, to_do=(*proposal.to_do, *tasks))
