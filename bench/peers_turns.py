"""All systems of bench/peers run at once, and take turns at each round of each measurement.

A shared machine's speed drifts within minutes. The rounds of a pair follow each other within
seconds, so their ratio hardly does.
"""

import json
import os
import pathlib
import socket
import statistics
import sys
from collections.abc import Callable, Iterable

from peers_machine import (CLONE_NEWNET, Figures, exit_status, exit_with, fork_into_namespaces, run,
                           sync_file_system)

# Waits until no other system works. Arguments: the measurement, and the round.
Turn = Callable[[str, int], None]
Measure = Callable[[Turn], Figures]


class Rounds(float):
    """The median of its rounds."""

    rounds: list[float]

    def __new__(cls, values: Iterable[float]) -> "Rounds":
        rounds = list(values)
        self = super().__new__(cls, statistics.median(rounds))
        self.rounds = rounds
        return self


def rounds_of(figure: float) -> list[float]:
    return figure.rounds if isinstance(figure, Rounds) else [figure]


def ratio(figure: float | None, other: float | None) -> float | None:
    """Round by round. A figure that was measured once stands for every round."""
    if figure is None or not other:
        return None
    ours, theirs = rounds_of(figure), rounds_of(other)
    pairs = zip(ours * len(theirs) if len(ours) == 1 else ours,
                theirs * len(ours) if len(theirs) == 1 else theirs, strict=True)
    return Rounds(one / two for one, two in pairs)


class Player:
    """A process that measures one system, in a network of its own."""

    def __init__(self, folder: pathlib.Path, measure: Measure):
        self.folder = folder
        self.link, theirs = socket.socketpair()
        self.lines = self.link.makefile()
        self.step: tuple[str, int] | None = ("start", 0)  # that it waits for; None: it has ended
        self.figures: Figures | None = None

        def turn(step: str, number: int) -> None:
            sync_file_system(folder)  # or the next system would pay for these writes
            theirs.sendall(json.dumps([step, number]).encode() + b"\n")
            theirs.recv(1)

        def play() -> int:
            theirs.recv(1)
            run("ip", "link", "set", "lo", "up")
            found = {name: rounds_of(value) for name, value in measure(turn).items()}
            theirs.sendall(json.dumps(found).encode() + b"\n")
            return 0

        folder.mkdir()
        self.pid = os.fork() or exit_with(
            lambda: exit_status(fork_into_namespaces(CLONE_NEWNET, play)))
        theirs.close()

    def take_turn(self) -> None:
        self.link.sendall(b".")
        said = json.loads(self.lines.readline() or "null")
        self.step = (said[0], said[1]) if isinstance(said, list) else None
        if self.step is None and exit_status(self.pid) == 0:
            self.figures = {name: Rounds(values) for name, values in said.items()}


def next_players(steps: dict[str, tuple[str, int]]) -> list[str]:
    """Those that wait for the same round as the first one. Odd rounds reverse their order."""
    step = next(iter(steps.values()))
    due = [name for name in steps if steps[name] == step]
    return due[::-1] if step[1] % 2 else due


def alternate(folder: pathlib.Path, measures: dict[str, Measure]) -> dict[str, Figures | None]:
    """None for a system that failed. The first must make every measurement that others share."""
    players = {name: Player(folder / name, measure) for name, measure in measures.items()}
    while steps := {name: player.step for name, player in players.items() if player.step}:
        due = next_players(steps)
        print("peers: {} {}: ".format(*steps[due[0]]) + ", ".join(due), file=sys.stderr)
        for name in due:
            players[name].take_turn()
    return {name: player.figures for name, player in players.items()}
