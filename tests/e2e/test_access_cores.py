"""Histories of access on the master's cores: see tests/access/cores.py."""

import subprocess
import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[1] / "access"))

import cores  # noqa: E402
from histories import History  # noqa: E402
from world import REQUIRED, Token  # noqa: E402

FORCED, PLANNED, FOLLOW = ("switch", False), ("switch", True), ("follow",)


def sign_in(at, *groups, token=None):
    """With a new token, or with that of the opening."""
    def step(history):
        kept = history.tokens[0][0] if token == "first" else None
        return ("sign_in", at, history.way("login", "pat"),
                kept or Token("pat", history.model.now, frozenset(groups)))
    return step


def credential(at, *groups):
    return lambda history: ("add_credential", at,
                            history.way("credential", "ann", groups=frozenset(groups)))


# Each has shown a fault. Cluster 0 begins as the primary.
CASES = {
    "a restore keeps the groups of the newest token": [
        ("attach", 0, "red", "deny"), credential(0), ("back_up", 0), credential(0, "red"),
        ("restore", 0)],
    "a removed provider ends sign-ins for good": [
        ("remove_provider", 0), ("add_provider", 0, "first"), FORCED],
    "so does its removal on the standby": [
        ("remove_provider", 1), ("add_provider", 0, "first"), FOLLOW],
    "a dropped change to a provider takes its sign-ins along": [
        ("add_provider", 0, "second"), sign_in(0, REQUIRED), FORCED],
    "a repeated enable on the standby lifts nothing": [
        ("disable", 0, "ann"), ("enable", 1, "ann"), FORCED],
    "nor does a repeated provider": [
        ("remove_provider", 0), ("add_provider", 1, "first"), FORCED],
    "a restore brings no dropped setting back": [
        ("disable", 0, "ann"), FOLLOW, ("enable", 0, "ann"), ("back_up", 0), FORCED, PLANNED,
        ("restore", 0)],
    "nor a dropped policy": [
        ("add_policy", 0, "custom", "deny"), ("attach", 0, "ann", "custom"), FOLLOW,
        ("add_policy", 0, "custom", "allow"), ("back_up", 0), FORCED, ("restore", 0)],
    "the primary's document decides what a restriction is": [
        credential(0, "red"), FOLLOW, ("add_policy", 0, "custom", "deny"),
        ("attach", 0, "red", "custom"), FORCED],
    "a token from before disabling renews no sign-in": [
        ("add_provider", 0, "second"), ("disable", 0, "pat"), sign_in(0, token="first"),
        ("enable", 0, "pat")],
    "a restore keeps a token's second sign-in": [
        ("add_provider", 0, "second"), sign_in(0, token="first"), ("restore", 0)],
    "joining ends a refusal that came from leaving": [
        ("leave", 0, REQUIRED, "pat"), sign_in(0, REQUIRED), ("join", 0, REQUIRED, "pat")],
    "a refusal on the primary ends the standby's later logins": [
        sign_in(1), sign_in(1, REQUIRED), sign_in(0), sign_in(0, REQUIRED), FOLLOW],
}


def test_random_histories_agree_with_the_manual():
    assert cores.all_differences(range(1, 301)) == []


@pytest.mark.parametrize("name", CASES)
def test_a_known_history_agrees_with_the_manual(name):
    history = History(1)
    with subprocess.Popen([cores.DRIVER], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as driver:
        cores.play(driver, history, CASES[name])


def test_the_model_stays_short():
    """If it does not fit, the rules are too complicated."""
    assert len(Path(cores.model.__file__).read_text().splitlines()) <= 300
