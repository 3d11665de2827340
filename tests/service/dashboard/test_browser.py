"""Test the dashboard in a real browser: search, keyboard use, live updates, screen readers, dark mode and
small screens.
"""

import re
from dataclasses import replace
from typing import Any

import pytest
from playwright.sync_api import Page, expect

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.service.dashboard.routes import Dashboard
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.history.output_history import OutputHistory
from gitops_rollout.service.http.server import serve_http
from tests.service.dashboard_server import DashboardServer

PATHS = ("/", "/rollouts/default/serving/ms/chat", "/codes/MERGE_BLOCKED_BY_CONFLICT")
COLOURS = """() => {
  const paper = (one) => {
    const own = getComputedStyle(one).backgroundColor;
    return own.startsWith("rgba") ? paper(one.parentElement) : own;
  };
  return [...document.querySelectorAll("body *:not(svg *)")]
    .filter((one) => [...one.childNodes].some((node) => node.nodeType === 3 && node.data.trim()))
    .map((one) => [one.textContent, getComputedStyle(one).color, paper(one)]);
}"""


def fail_to_open_history(pipeline: str, head: str) -> OutputHistory:
    raise AssertionError(f"nobody opens {pipeline} at {head} for the list")


def test_a_thousand_rollouts_are_paged_and_filtered(browser: Page) -> None:
    board = StatusBoard()
    keys = [WorkloadKey("serving", "ModelServing", f"model-{number}") for number in range(1_000)]
    board.record_pass(Report("default", "a", "b", tuple(map(WorkloadReport, keys))))
    board.record_pass(Report("other", "a", "b", (WorkloadReport(keys[99]),)))
    with serve_http(("127.0.0.1", 0), Dashboard(board, fail_to_open_history).routes()) as url:  # type: ignore[arg-type]
        browser.goto(url)
        browser.get_by_role("link", name="Next").click()
        expect(browser.get_by_text("Page 2 of 11")).to_be_visible()
        expect(browser.locator(".row")).to_have_count(100)
        browser.get_by_role("searchbox").fill("model-99 refused")
        expect(browser.locator(".row")).to_have_count(12)
        browser.get_by_label("Pipeline").select_option("default")
        expect(browser.locator(".row")).to_have_count(11)
        browser.reload()
        expect(browser.locator(".row")).to_have_count(11)
        browser.get_by_role("link", name="0 Healthy").click()
        expect(browser.get_by_text("No workload matches")).to_be_visible()


def test_twenty_rollouts_fit_on_a_laptop(browser, page):
    chat = page.board.rows["default/serving/ms/chat"]
    rows = [replace(chat, name=f"llama-70b-{number}", cause="a long cause " * number) for number in range(20)]
    board = StatusBoard({row.place: row for row in rows})
    browser.set_viewport_size({"width": 1366, "height": 768})
    with serve_http(("127.0.0.1", 0), Dashboard(board, fail_to_open_history).routes()) as url:
        browser.goto(url)
        expect(browser.locator(".row").nth(19)).to_be_in_viewport(ratio=0.99)


def test_a_command_is_copied(browser: Page, page: DashboardServer) -> None:
    browser.context.grant_permissions(["clipboard-read", "clipboard-write"])
    browser.goto(page.url + PATHS[1])
    browser.get_by_role("button", name="Copy the command: Abort").click()
    expect(browser.get_by_text("Copied")).to_be_visible()
    copied = browser.evaluate("navigator.clipboard.readText()")
    assert copied == 'gitops-rollout abort ms/chat -n serving --reason ""'


def test_the_keyboard_alone_finds_a_rollout_and_opens_it(browser: Page, page: DashboardServer) -> None:
    browser.goto(page.url)
    browser.keyboard.type("/chat")
    expect(browser.locator(".row")).to_have_count(1)
    for key in ["Tab"] * (browser.locator(".tile, #notices a").count() + 1) + ["Enter"]:
        browser.keyboard.press(key)
    expect(browser.get_by_role("heading", level=1)).to_contain_text("serving/chat")


@pytest.mark.parametrize("focused", [".tile", "main a", "select", "button"])
def test_live_update_keeps_the_keyboard_focus(browser: Page, page: DashboardServer, focused: str) -> None:
    browser.goto(page.url + (PATHS[0] if focused in (".tile", "main a") else PATHS[1]))
    browser.locator(focused).last.focus()
    browser.evaluate("() => refresh()")
    expect(browser.locator(focused).last).to_be_focused()


def test_the_page_follows_the_service_without_a_reload(browser: Page, page: DashboardServer) -> None:
    browser.goto(page.url)
    expect(browser.get_by_role("status")).to_have_text("Live")
    page.board.record_error("other", Problem(code="RemoteUnavailable", message="nobody answers"))
    browser.get_by_role("alert").get_by_role("link", name="RemoteUnavailable").click()
    expect(browser.get_by_role("heading", name="What to do")).to_be_visible()


@pytest.mark.parametrize("path", PATHS)
def test_every_control_has_an_accessible_name(browser: Page, page: DashboardServer, path: str) -> None:
    browser.goto(page.url + path)
    nodes = browser.context.new_cdp_session(browser).send("Accessibility.getFullAXTree")["nodes"]
    roles = {"link", "button", "combobox", "searchbox", "progressbar", "image", "heading"}
    stops = [
        (node["role"]["value"], node["name"]["value"]) for node in nodes if node["role"]["value"] in roles
    ]
    assert stops
    assert [role for role, name in stops if not name.strip()] == []


@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("path", PATHS)
def test_all_text_can_be_read_on_a_phone(
    browser: Page, page: DashboardServer, path: str, scheme: Any
) -> None:
    browser.emulate_media(color_scheme=scheme)
    browser.set_viewport_size({"width": 360, "height": 740})
    browser.goto(page.url + path)
    texts = [
        (words, luminance(foreground), luminance(background))
        for words, foreground, background in browser.evaluate(COLOURS)
    ]
    assert [words for words, *both in texts if (max(both) + 0.05) / (min(both) + 0.05) < 4.5] == []  # WCAG AA
    assert (texts[0][2] < 0.5) is (scheme == "dark")
    assert browser.evaluate("() => document.documentElement.scrollWidth") <= 360


def luminance(colour: str) -> float:
    """Return the relative luminance of `rgb(…)`, as WCAG 2 defines it."""
    parts = [int(channel) / 255 for channel in re.findall(r"\d+", colour)[:3]]
    red, green, blue = (
        channel / 12.92 if channel <= 0.04045 else ((channel + 0.055) / 1.055) ** 2.4 for channel in parts
    )
    return float(0.2126 * red + 0.7152 * green + 0.0722 * blue)


def test_a_command_breaks_only_between_its_words(browser: Page, page: DashboardServer) -> None:
    browser.goto(page.url + PATHS[1])
    count_lines = """(code, word) => {
      const texts = document.createTreeWalker(code, NodeFilter.SHOW_TEXT), range = new Range();
      while (!texts.nextNode().data.includes(word));
      const start = texts.currentNode.data.indexOf(word);
      range.setStart(texts.currentNode, start);
      range.setEnd(texts.currentNode, start + word.length);
      return range.getClientRects().length;
    }"""
    code = browser.locator(".command code").first
    for width in range(320, 420, 7):
        browser.set_viewport_size({"width": width, "height": 740})
        assert [code.evaluate(count_lines, flag) for flag in ("--revision", "--step")] == [1, 1]


def test_a_row_keeps_its_selection_when_the_order_changes(browser, page):
    chat = page.board.rows["default/serving/ms/chat"]
    board = StatusBoard({row.place: row for row in (replace(chat, name=name) for name in "abcd")})
    with serve_http(("127.0.0.1", 0), Dashboard(board, fail_to_open_history).routes()) as url:
        browser.goto(url)
        browser.get_by_role("link", name="serving/c").select_text()
        for failed, order in (("c", "cabd"), ("d", "cdab"), ("a", "acdb")):
            row = replace(chat, name=failed, health=Health.FAILED)
            board.rows[row.place] = row
            browser.evaluate("() => refresh()")
            expect(browser.locator(".name a")).to_have_text([f"serving/{name}" for name in order])
            assert browser.evaluate("getSelection().toString()") == "serving/c"
