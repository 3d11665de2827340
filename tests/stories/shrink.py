"""Reduce a story to the events, pipelines and options that it needs to break a rule."""

from dataclasses import replace

from tests.stories.player import play_story
from tests.stories.story import NO_PASS, Setup


def shrink(story, rule, play=play_story):
    """Return a story that still breaks the rule, and from which no single part can be left out."""
    size = None
    while size != str(story):
        size = str(story)
        for width in (4, 2, 1):
            for start in reversed(range(0, len(story.events), width)):
                shorter = replace(story, events=story.events[:start] + story.events[start + width :])
                story = shorter if rule in play(shorter) else story
        while simpler := next((each for each in _simplify(story) if rule in play(each)), None):
            story = simpler
    return story


def _simplify(story):
    for name in story.after:
        if len(story.after) > 1 and all(name not in earlier for earlier in story.after.values()):
            after = {other: earlier for other, earlier in story.after.items() if other != name}
            events = (line for line in story.events if name not in line.removesuffix(NO_PASS).split())
            yield replace(story, after=after, events=tuple(events))
    for option in story.setup.options:
        yield story.with_setup(**{option: getattr(Setup, option)})
    for index, line in enumerate(story.events):
        if line.endswith(NO_PASS):
            events = (*story.events[:index], line.removesuffix(NO_PASS), *story.events[index + 1 :])
            yield replace(story, events=events)
