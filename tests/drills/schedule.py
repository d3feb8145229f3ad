"""Plans of drills. A seed gives a plan, and a plan has a text such as "three encrypted: lost_disk restore+twice"."""

from dataclasses import dataclass
from random import Random

from procedures import PROCEDURES

STEPS_PER_SEED = 3
SHARE_OF_MISTAKES = 0.75
SHARE_OF_ENCRYPTION = 0.25
# A failover drill must leave no trace, so it is added between the steps of some plans.
DRILL = "failover_drill"
SHARE_OF_DRILLS = 0.2


@dataclass(frozen=True)
class Step:
    procedure: str
    mistake: str | None

    def __str__(self):
        return f"{self.procedure}+{self.mistake}" if self.mistake else self.procedure


@dataclass(frozen=True)
class Plan:
    """`is_unshared` gives each node a folder of its own as the bucket. `seed` decides the choices within the steps."""

    shape: str
    steps: tuple
    is_encrypted: bool = False
    is_unshared: bool = False
    seed: int = 0

    def __str__(self):
        words = [self.shape, *["encrypted"] * self.is_encrypted, *["unshared"] * self.is_unshared]
        return f"{' '.join(words)}: {' '.join(map(str, self.steps))}"


def from_seed(seed):
    random = Random(seed)
    shape = random.choice(["single", "single", "three", "split"])
    if shape == "three" and random.random() < 0.1:
        return Plan(shape, (Step("lost_disk", None),), is_unshared=True, seed=seed)
    is_encrypted = random.random() < SHARE_OF_ENCRYPTION
    names = [name for name, it in PROCEDURES.items() if shape in it.shapes and it.encryption in (None, is_encrypted)]
    names.remove(DRILL)
    # A procedure with many ways to go wrong comes more often.
    weights = [1 + len(PROCEDURES[name].mistakes) for name in names]
    steps = []
    for name in random.choices(names, weights, k=STEPS_PER_SEED):
        steps.append(Step(name, random.choice(PROCEDURES[name].mistakes) if random.random() < SHARE_OF_MISTAKES else None))
    if random.random() < SHARE_OF_DRILLS:
        steps.insert(random.randrange(STEPS_PER_SEED), Step(DRILL, random.choice([None, *PROCEDURES[DRILL].mistakes])))
    return Plan(shape, tuple(steps), is_encrypted, seed=seed)


def parse(text):
    """Returns the plan of a seed, or of a plan's text."""
    if text.isdigit():
        return from_seed(int(text))
    scene, _, listed = text.partition(":")
    shape, *options = scene.split()
    steps = tuple(Step(name, mistake or None) for name, _, mistake in (word.partition("+") for word in listed.split()))
    assert set(options) <= {"encrypted", "unshared"}, f"unknown words in {scene!r}"
    for step in steps:
        procedure = PROCEDURES[step.procedure]
        assert shape in procedure.shapes and step.mistake in (None, *procedure.mistakes), f"{shape} has no step {step}"
    return Plan(shape, steps, "encrypted" in options, "unshared" in options)
