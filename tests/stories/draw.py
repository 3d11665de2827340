"""Draw a story from a seed. Each event is drawn while the story runs, so that it usually hits something."""

from dataclasses import replace
from itertools import count
from random import Random

from tests.stories.player import start_story
from tests.stories.published import find_gate
from tests.stories.story import NO_PASS, Setup, Story

_PAIR = {"staging": (), "eu": ("staging",)}
_SHAPES = (
    *[{"prod": ()}] * 2,
    *[_PAIR] * 3,
    *[_PAIR | {"us": ("staging",)}] * 3,
    _PAIR | {"us": ("eu",)},
    _PAIR | {"us": ("eu",), "asia": ("eu",)},
)
_MAX_PIPELINES = 4


def draw_story(seed, log=None):
    """Return the story of a seed, and the rules that it breaks. It depends on how the product behaves."""
    random = Random(seed)
    gate = random.choice(["Merge", "Merge", "Merge", "Once", "Automatic", "Automatic"])
    setup = Setup(
        tags=random.choice(["base", "overlay"]),
        strategy=random.choice(["Parallel", "Routed", "InPlace", "Recreate"]),
        gate=gate,
        proof=random.choice(["Manual", "Manual", "Cluster"]) if gate == "Merge" else "Manual",
        newer=random.choice(["Wait", "Replace"]),
        steps=random.choice("12"),
        check=random.choice(["none", "none", "external"]),
        policy=Random(-seed - 1).choice(["written", "short"]),
        stamps=Random(f"stamps {seed}").choice(["no", "no", "yes"]),
    )
    story = Story(random.choice(_SHAPES), setup)
    events = []
    with start_story(story, log) as player:
        author = _Author(random, player)
        for line in author.write(random.randint(10, 25)):
            if player.is_over:
                break
            events.append(line)
            player.play(line)
        return replace(story, events=tuple(events)), player.judge.broken


class _Author:
    def __init__(self, random, player):
        self.random = random
        self.player = player
        self.numbers = count(2)
        """No value is committed twice, except by a revert."""

    def write(self, length):
        verb = ""
        for _ in range(length - 2):
            weights = self._weigh_events(follows_command=verb in ("abort", "rollback"))
            (line,) = self.random.choices(list(weights), list(weights.values()))
            line = self._draw_commit() if line == "commit" else line
            verb = line.split()[0]
            skips_pass = verb not in ("finish", "wait") and self.random.random() < 0.2
            yield line + NO_PASS * skips_pass
        if self.random.random() < 0.5:
            yield "finish"
        yield "end"

    def _draw_commit(self):
        random, number = self.random, next(self.numbers)
        names = list(self.player.after)
        name, replicas = random.choice(names), random.choice([2, 3, 6, 8])
        weights = {
            f"image={number}": 6,
            f"flag={number}": 4,
            f"image={number} flag={number}": 4,
            f"image={number} flag={number} local={number} in {name}": 1,
            f"local={number} in {name}": 1,
            f"replicas={replicas} in {name}": 1,
            f"image={number} replicas={replicas}": 1,
            f"flag={number} replicas={replicas} in {name}": 0.5,
        }
        if self.player.fleet.setup.tags == "overlay":
            ahead = self.player.commits[-1][names[0]].values.image
            is_behind = self.player.commits[-1][name].values.image != ahead
            weights[f"image={number} in {names[0]}"] = 2
            weights[f"image={ahead} in {name}"] = 8 * is_behind
            weights[f"image={number} in {name}"] = 3
        return "commit " + random.choices(list(weights), list(weights.values()))[0]

    def _weigh_events(self, follows_command):
        player = self.player
        is_calm = all(site.view.stable == site.wanted.values for site in player.sites.values())
        can_queue = any(site.view.candidate == site.wanted.values for site in player.sites.values())
        weights = {"commit": 30 if is_calm else 15 if follows_command or can_queue else 7, "revert": 1.5}
        weights |= {"wait": 1, "finish": 6 if follows_command else 2 * (not is_calm)}
        for site in player.sites.values():
            weights |= self._weigh_commands(site)
            if len(player.after) < _MAX_PIPELINES and "new" not in player.after:
                weights[f"add new after {site.name}"] = (0.2 if is_calm else 0.8) / len(player.after)
        return weights

    def _weigh_commands(self, site):
        player, name, view = self.player, site.name, site.view
        if view.stable is None:
            return {}
        has_gate = find_gate(player.fleet.output, name) is not None
        has_check = player.fleet.setup.check != "none"
        runs = view.candidate is not None
        is_held = view.stable != site.wanted.values and not has_gate and not runs
        verdicts = {verdict.kind for verdict in player.judge.list_own_verdicts(site)}
        is_overtaken = site.wanted.values != (view.candidate or view.stable)
        can_return = (1.5 * bool(site.previous) + 0.4 * runs) * (1 + is_overtaken)
        image = self.random.choice(sorted(site.passed)).image
        return {
            f"approve {name}": (8 + 12 * has_check) * (has_gate or runs),
            f"finish {name}": 7 * (has_gate or runs),
            f"abort {name}": 0.1 + (3 + 6 * is_overtaken) * runs + 0.7 * (view.offered is not None),
            f"decline {name}": (0.7 + 2 * runs) * has_gate,
            f"fail {name}": 40 * bool(name in player.reports and player.reports[name].awaited_checks),
            f"rollback {name}": 0.03 + 1.2 * can_return,
            f"rollback {name} --now": 1.5 * can_return,
            f"rollback {name} --to {image}": 0.4 * can_return,
            f"rollback {name} --now --to {image}": 0.3 * can_return,
            f"retry {name}": 0.05 + 1.2 * bool(site.stopped),
            f"resume {name}": 0.05 + 1.2 * ("rollback" in verdicts),
            f"promote {name} --override": 0.5 * is_held,
            f"promote {name} --override --to complete": 0.2 * (is_held or runs),
            f"promote {name} --to complete": 0.3 * has_gate,
            f"freeze {name}": 0.25,
            f"suspend {name}": 0.25,
            f"release {name}": 3 * bool(site.wanted.hold),
        }
