"""The recovery procedures of the manual. Each takes the scene and a mistake or None, and begins and ends with all well."""

from collections.abc import Callable
from dataclasses import dataclass

from . import backups, disks, failover, keys, topics

ALL_SHAPES = ("single", "three", "split")


@dataclass(frozen=True)
class Procedure:
    run: Callable
    mistakes: tuple
    shapes: tuple = ALL_SHAPES
    # True or False if the procedure needs encryption, or its absence.
    encryption: bool | None = None


_RESTORE_MISTAKES = (
    *("wrong_order", "twice", "forgotten_setting", "forgotten_flag"),
    *("older_copy", "wrong_url", "missing_head", "late_writes"),
)

PROCEDURES = {
    procedure.run.__name__: procedure
    for procedure in [
        Procedure(backups.restore, _RESTORE_MISTAKES),
        Procedure(backups.move, ("forgotten_setting", "twice")),
        Procedure(backups.restore_to_a_time, ("older_copy",)),
        Procedure(backups.read_only_restore, ("wrong_url",)),
        Procedure(backups.reclaim, ("twice", "wrong_order")),
        Procedure(topics.topic_restore, ("twice", "wrong_order")),
        # The drill finds the objects of a record by its text.
        Procedure(topics.missing_object, ("twice", "wrong_order"), encryption=False),
        Procedure(disks.disk_snapshot, ("forgotten_step", "older_copy", "twice"), ("single",)),
        Procedure(disks.snapshot_of_one_node, ("forgotten_step", "twice"), ("three", "split")),
        Procedure(disks.snapshot_trial, ("clone",), ("single",)),
        Procedure(disks.lost_disk, ("twice",), ("three", "split")),
        Procedure(disks.lost_majority, ("older_copy", "twice"), ("three", "split")),
        Procedure(failover.planned_failover, ("twice", "wrong_order", "forgotten_flag")),
        Procedure(failover.forced_failover, ("twice", "forgotten_flag")),
        Procedure(failover.failover_drill, ("twice", "wrong_order", "forgotten_flag")),
        Procedure(keys.key_rotation, ("wrong_order", "forgotten_setting", "twice"), encryption=True),
    ]
}
