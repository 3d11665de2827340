"""Act as a new user in a checkout, and count the commands."""

import re
from pathlib import Path

import yaml

from tests import gitrepo
from tests.cli.shell import run


class User:
    def __init__(self, folder):
        self.folder = folder
        self.origin = gitrepo.make_bare(folder / "specs.git")
        self.checkout = folder / "checkout"
        gitrepo.git(folder, "clone", "--quiet", str(self.origin), str(self.checkout))
        self.commands = []

    def write(self, files):
        for name, content in files.items():
            file = self.checkout / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content, encoding="utf-8")

    def has(self, files):
        """Start from a repository with these files."""
        self.write(files)
        self.push()
        self.commands.clear()

    def push(self):
        self.git("add", ".")
        self.push_changes()

    def push_changes(self):
        """Commit and push the files that Git already tracks."""
        self.git("commit", "--quiet", "--all", "-m", "Change")
        self.git("push", "--quiet", "origin", "HEAD")

    def git(self, *arguments):
        self.commands.append(f"git {arguments[0]}")
        return gitrepo.git(self.checkout, *arguments)

    def __call__(self, *arguments):
        """Run a command that must succeed."""
        self.commands.append(arguments[0])
        result = run(*arguments)
        assert result.code == 0, result.out + result.err
        return result

    def init(self, *arguments):
        """Run init, and return its proposal."""
        return self("init", *arguments, "-o", "json").json["proposal"]

    @property
    def pipelines(self):
        return yaml.safe_load(Path("gitops-rollout.yaml").read_text(encoding="utf-8"))["pipelines"]

    def written_policy(self, workload):
        """Return the fields of the RevisionRollout that init wrote; none if it wrote no file."""
        return self._read_spec(workload["file"]) if workload["file"] else {}

    def policy(self, workload):
        """Return the fields in effect: the derived ones, then the pipeline's, then the workload's own."""
        layers = [workload["derived"], self._shared_policy(workload), self.written_policy(workload)]
        fields = {name: value for layer in layers for name, value in layer.items()}
        gateway = {name: value for layer in layers for name, value in layer.get("gateway", {}).items()}
        return {**fields, "gateway": gateway} if gateway else fields

    def _shared_policy(self, workload):
        [pipeline] = [pipeline for pipeline in self.pipelines if pipeline["name"] == workload["pipeline"]]
        if "defaultPolicy" not in pipeline:
            return {}
        folders = [self.checkout / path for path in pipeline["source"]["paths"]]
        [file] = {file for folder in folders for file in folder.rglob(f"{pipeline['defaultPolicy']}*.yaml")}
        return self._read_spec(file)

    def _read_spec(self, file):
        return next(yaml.safe_load_all((self.checkout / file).read_text(encoding="utf-8")))["spec"]

    def change_image(self, name):
        """Give the last image of a file another tag: one hand-written line."""
        file = self.checkout / name
        text = file.read_text(encoding="utf-8")
        last = list(
            re.finditer(r"^[ -]*image: (?:&\S+ )?[\"']?[\w./${}-]+(:[^\s\"']+)?", text, re.MULTILINE)
        )[-1]
        start = last.start(1) if last[1] else last.end()
        file.write_text(f"{text[:start]}:1.9.9{text[last.end() :]}", encoding="utf-8")

    def gates(self):
        """Map the step of each open gate to its commit message."""
        names = [name for name in gitrepo.branches(self.origin) if name.startswith("gitops-rollout/gate/")]
        return {
            "-".join(name.rpartition("/")[2].split("-")[1:-1]): gitrepo.git(
                self.origin, "log", "-1", "--format=%B", name
            )
            for name in names
        }
