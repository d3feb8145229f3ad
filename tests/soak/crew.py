"""Threads that repeat activities. An activity is a generator: it yields after each round, with the seconds that a round should take."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing


class Crew:
    """Runs activities, given by their names, until the block ends. Each finishes its round first."""

    def __init__(self, activities):
        self.rounds = dict.fromkeys(activities, 0)
        self._stopping = threading.Event()
        self._pool = ThreadPoolExecutor(len(activities))
        self._futures = [self._pool.submit(self._repeat, name, activity) for name, activity in activities.items()]

    def _repeat(self, name, activity):
        began = time.monotonic()
        with closing(activity):
            for period_s in activity:
                self.rounds[name] += 1
                if self._stopping.wait(began + period_s - time.monotonic()):
                    return
                began = time.monotonic()

    def check(self):
        """Raises the error of an activity that has failed."""
        for future in self._futures:
            if future.done():
                future.result()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stopping.set()
        self._pool.shutdown()
        self.check()
