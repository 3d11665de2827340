"""An open page is current, or says that it is not. The service runs as a process, and Chromium is real."""

import json
import shlex
import signal
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.client import HTTPConnection
from subprocess import Popen

import pytest
import requests
from playwright.sync_api import expect

from tests.cli.shell import Team, create_team, start_process
from tests.cli.support.rollouts import CHAT, commit_change
from tests.reconcile.support.specs import policy, serving
from tests.servers.api_server import wait_until
from tests.servers.ports import reserve_port

pytestmark = pytest.mark.slow

PAGE = "/rollouts/default/serving/ms/chat"
PHONE = {"width": 360, "height": 640}


@dataclass
class Site:
    team: Team
    port: int
    stack: ExitStack
    process: Popen | None = None

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def start(self):
        self.process = self.stack.enter_context(
            start_process("run", "--config", self.team.folder / "run.json")
        )
        self.stack.callback(self.process.kill)
        wait_until(self._is_ready)

    def _is_ready(self):
        try:
            return requests.get(f"{self.url}/readyz", timeout=30).ok
        except requests.ConnectionError:
            return False

    @contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


@pytest.fixture
def site(tmp_path):
    """A running service, whose workload `chat` waits at the first gate of engine:2."""
    team = create_team(tmp_path)
    team.commit({"policy.yaml": policy(), "chat.yaml": serving(policy="steps")})
    team.settle()
    commit_change(team)
    team.settle()
    pipeline = {"source": {"url": str(team.source)}, "output": {"url": str(team.output)}, "kthena": "v1.1"}
    with ExitStack() as stack:
        site = Site(team, stack.enter_context(reserve_port()), stack)
        timing = {"interval": "1s", "jitter": "0s", "listen": f"127.0.0.1:{site.port}"}
        settings = {"cache": str(tmp_path / "service"), "pipelines": [pipeline], **timing}
        (tmp_path / "run.json").write_text(json.dumps(settings))
        site.start()
        yield site


def command(tab, label):
    return tab.locator(".command", has=tab.get_by_label(f"Copy the command: {label}")).locator("code")


def selection(tab):
    return tab.evaluate("getSelection().toString()")


def test_a_page_with_selected_text_follows_and_its_old_command_is_refused(browser, site):
    browser.goto(site.url + PAGE)
    command(browser, "Approve").click()
    seen = selection(browser)
    commit_change(site.team, "engine:3")
    expect(browser.get_by_label("Status")).to_contain_text("engine 1 → 3")
    assert selection(browser) == ""  # it has not passed to the new command
    assert site.team(*shlex.split(seen)[1:]).code == 1

    command(browser, "Abort").click()
    assert site.team(*shlex.split(command(browser, "Approve").inner_text())[1:]).code == 0
    expect(browser.get_by_role("heading", name="Step 2 of 3")).to_be_visible()
    assert "engine:3" in site.team.published()
    assert site.team(*shlex.split(selection(browser))[1:]).code == 0
    expect(browser.locator("#decision")).to_contain_text("Abort of engine:3")


def test_the_focus_passes_to_no_other_command_and_open_lists_stay(browser, site):
    browser.goto(site.url + PAGE)
    browser.get_by_label("Copy the command: Approve").focus()
    assert site.team("gate", "approve", *CHAT).code == 0
    expect(command(browser, "Approve")).to_contain_text("--step 50pct")
    expect(browser.locator(".copy:focus")).to_have_count(0)

    browser.locator("#compare-from").click()
    assert site.team("gate", "approve", *CHAT).code == 0
    expect(command(browser, "Approve")).to_contain_text("--step 100pct")
    expect(browser.locator("#compare-from:open")).to_have_count(1)


def test_many_tabs_follow_and_the_service_stops_quietly(browser, site):
    tabs = [browser.context.new_page() for _ in range(8)]
    for tab in tabs:
        tab.goto(site.url)
    commit_change(site.team, "engine:3")
    for tab in tabs:
        expect(tab.locator(".row")).to_contain_text("engine 1 → 3")
    stream = HTTPConnection("127.0.0.1", site.port, timeout=60)
    stream.request("GET", "/events")
    events = stream.getresponse()

    site.process.terminate()
    log = site.process.communicate()[1]
    assert (site.process.returncode, "Traceback" in log, "error" in log.lower()) == (0, False, False), log
    assert events.read().startswith(b"retry:")
    stream.close()
    expect(tabs[0].get_by_role("status")).to_contain_text("the service does not answer")

    commit_change(site.team, "engine:4")
    site.start()
    expect(tabs[0].locator(".row")).to_contain_text("engine 1 → 4")
    expect(tabs[0].get_by_role("status")).to_have_text("Live")


def test_a_hanging_service_is_noticed_on_a_scrolled_phone(browser, site):
    browser.set_viewport_size(PHONE)
    browser.goto(site.url + PAGE)
    notice = browser.get_by_role("status")
    expect(notice).to_have_text("Live")
    with site.frozen():
        expect(notice).to_contain_text("Not updated since")
        for position in ("0", "document.body.scrollHeight / 2"):
            browser.evaluate(f"scrollTo(0, {position})")
            expect(notice).to_be_in_viewport(ratio=1)
    commit_change(site.team, "engine:3")
    expect(browser.get_by_label("Status")).to_contain_text("engine 1 → 3")
    expect(notice).to_have_text("Live")


def test_an_open_page_gets_refusals_filters_and_failing_passes(browser, site):
    browser.goto(site.url)
    browser.get_by_role("searchbox").fill("chat")
    lab = serving("chat-lab").replace("namespace: serving", "namespace: lab")
    site.team.commit({"broken.yaml": "{", "lab.yaml": lab})
    expect(browser.get_by_role("alert")).to_contain_text("specs/broken.yaml")
    expect(browser.get_by_role("searchbox")).to_be_focused()
    browser.get_by_label("Namespace").select_option("lab")
    expect(browser.locator(".row")).to_have_count(1)
    site.team.commit({"broken.yaml": None})
    expect(browser.get_by_role("alert")).to_have_count(0)
    expect(browser.get_by_label("Namespace")).to_have_value("lab")

    site.team.output.rename(site.team.folder / "away.git")
    expect(browser.get_by_role("status")).to_contain_text("May be out of date")
