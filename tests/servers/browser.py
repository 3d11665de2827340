"""Drive the locally installed Chromium with Playwright."""

import shutil
from collections.abc import Iterator
from contextlib import closing, contextmanager

from playwright.sync_api import Page, expect, sync_playwright

from tests.programs import missing

BROWSERS = ("chromium", "chromium-browser", "google-chrome")


@contextmanager
def open_tab() -> Iterator[Page]:
    """Open a browser for one test. Playwright occupies this thread's event loop while it is open."""
    executable = next((path for name in BROWSERS if (path := shutil.which(name))), None)
    if executable is None:
        missing("no browser: make browser")
    expect.set_options(timeout=30_000)
    flags = ["--disable-gpu", "--disable-quic"]
    with (
        sync_playwright() as driver,
        closing(driver.chromium.launch(executable_path=executable, args=flags)) as browser,
    ):
        # Test servers use their own CA. Only an explicit context can open further tabs.
        yield browser.new_context(ignore_https_errors=True).new_page()
