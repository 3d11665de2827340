"""Run random stories, and print the shrunk failures by rule.

python -m tests.stories --seeds 1-500
python -m tests.stories --seeds 17 --trace
python -m tests.stories --play story.txt
"""

import argparse
import gc
import sys
import time
from pathlib import Path
from textwrap import indent

from tests.stories.draw import draw_story
from tests.stories.judge import Rule
from tests.stories.player import play_story
from tests.stories.shrink import shrink
from tests.stories.story import Story


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seeds", default="1-50", help="ranges and numbers, such as 1-50,77")
    parser.add_argument("--shrink", type=int, default=1, help="how many failures of each rule to shrink")
    parser.add_argument("--trace", action="store_true", help="print each event and each published commit")
    parser.add_argument("--play", type=Path, help="trace the story in this file instead")
    options = parser.parse_args()
    gc.set_threshold(100_000, 50, 100)
    if options.play:
        broken = play_story(Story.parse(options.play.read_text()), print)
        for rule, message in broken.items():
            print(f"{rule.name}: {message}")
        return bool(broken)

    ranges = [[int(number) for number in part.split("-")] for part in options.seeds.split(",")]
    seeds = [seed for ends in ranges for seed in range(ends[0], ends[-1] + 1)]
    failures = {rule: {} for rule in Rule}
    for seed in seeds:
        story, broken = draw_story(seed, print if options.trace else None)
        for rule, message in broken.items():
            failures[rule][seed] = story
            if not rule.name.endswith("_TEXT"):
                print(f"seed {seed}: {rule.name}: {message}", file=sys.stderr)
    print(f"{len(seeds)} stories in {time.process_time():.0f} CPU seconds")
    for rule, stories in failures.items():
        if stories:
            _print_failures(rule, stories, options.shrink)
    return any(failures.values())


def _print_failures(rule, stories, most):
    print(f"\n{rule.name}: {rule.value}\nbroken by {len(stories)}: seeds {','.join(map(str, stories))}")
    for seed in sorted(stories, key=lambda seed: len(stories[seed].events))[:most]:
        story = shrink(stories[seed], rule)
        print(indent(f"\n# seed {seed}: {play_story(story)[rule]}\n{story}", "    "), flush=True)


if __name__ == "__main__":
    sys.exit(main())
