"""Every suite of the Makefile is in .ci/run or in `.ci/run long`, so that none decays unseen."""

import re

# Any other target counts as a suite.
NO_SUITES = {
    "all", "deps", "unit", "fuzzers", "replayers", "tests", "sanitized", "tsan-mount", "packages",
    "image", "install", "uninstall", "clean", "help", "format", "docs", "abi", "kept-data",
    "demo", "mapreduce-demo", "cluster", "cluster-stop",
    "print-SIM_COMPILE", "print-SIM_LINK", "print-SIM_OBJECTS",
    "print-RAFT_SIM_LINK", "print-RAFT_SIM_OBJECTS",
    "sim", "test-unit",  # parts of `make test`
    "test-long",  # `.ci/run long` itself
}


def check(makefile: str, script: str) -> list[str]:
    rules = re.findall(r"^([a-z][\w. -]*):(?!=)", makefile, re.M)
    targets = {target for rule in rules for target in rule.split()}
    stages = re.findall(r"^ *(?:stage|beside) .*?\bmake ([\w.-]+)", script, re.M)
    return [f".ci/run: no stage runs `make {target}`"
            for target in sorted(targets - NO_SUITES - set(stages))]
