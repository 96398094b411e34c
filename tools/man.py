"""Writes manual pages, by scdoc, out of what programs print of themselves with --help-markdown, or
--help, out of the library's header, and out of docs/reference/README.md, mount.md and s3.md.

    BUILD=build tools/man.py DIR      DIR/man1/gfsctl.1, DIR/man8/gfs-master.8, ...
"""

import os
import re
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
BIN = os.path.join(ROOT, os.environ.get("BUILD", "build"), "bin")
PAGES = {"gfsctl": 1, "gfs-bench": 1, "gfs-mapreduce": 1, "gfs-master": 8, "gfs-chunkserver": 8,
         "gfs-mount": 8, "gfs-s3": 8, "gfs-csi": 8}
GFS_3, GFS_7 = "gfs(3)", "gfs(7)"
MARKS = re.compile(r"[\\*_]")  # of scdoc, anywhere


def told(program, option):
    return subprocess.run([os.path.join(BIN, program), option], check=True, capture_output=True,
                          text=True).stdout


def escaped(text):
    text = MARKS.sub(r"\\\g<0>", text.strip().replace("`", ""))
    return "\\" + text if re.match(r"[-.#|\[\]:;]", text) else text


def heading(level, title):
    return ["#" * level + " " + escaped(title), ""]


def term(name, meaning):
    return [f"*{escaped(name)}*", "\t" + escaped(meaning), ""]


def literal(lines):
    return ["", "```", *lines, "```", ""]


def read(path):
    with open(os.path.join(ROOT, path)) as file:
        return file.read()


def version():
    return "gfs " + told("gfsctl", "--version").split()[1]


def option_rows(markdown):
    """The table of a daemon's options."""
    lines = []
    for name, default, bounds, meaning in re.findall(
            r"^\| `(.*?)` \| (.*?) \| (.*?) \| (.*) \|$", markdown, re.M):
        about = default if default == "required" else f"default: {default}"
        about += f"; {bounds}" if bounds else ""
        lines += term(name, f"{meaning} ({about})")
    return lines


def command_sections(markdown):
    """Sections: text, lists of options, tables of two columns, examples."""
    lines, example = [], None
    markdown = re.sub(r"^\| .* \|\n\|---.*\n", "", markdown, flags=re.M)  # what columns are called
    for line in markdown.splitlines():
        if line.startswith("```"):
            lines += literal(example) if example is not None else []
            example = [] if example is None else None
        elif example is not None:
            example.append(line)
        elif line.startswith("### "):
            lines += ["", *heading(2, line.strip("# "))]
        elif line.startswith("## "):
            lines += ["", *heading(1, line.strip("# ").upper())]
        elif row := re.match(r"\| (.*?) \| (.*) \|$", line):
            lines += term(row[1], row[2])
        elif re.match(r"- `", line):
            name, _, meaning = line[2:].partition("`: ")
            lines += term(name, meaning)
        else:
            lines.append(escaped(line))
    return lines


def global_sections():
    """Of gfsctl: the options of every command, and the exit status, as --help has them."""
    options, _, rest = told("gfsctl", "--help").partition("\nOptions, before or after the command:\n")[2] \
        .partition("\nExamples:\n")
    rows = re.findall(r"^ +((?:-\w, )?--\S+(?: \S+)?)  +(.*(?:\n {20}.*)*)", options, re.M)
    status = rest.partition("Exit status: ")[2]
    return heading(1, "OPTIONS") + ["They may stand before or after the command.", ""] + \
        [line for name, text in rows for line in term(name, " ".join(text.split()))] + \
        heading(1, "EXIT STATUS") + [*map(escaped, status.splitlines()), ""]


def comment_text(comment):
    """The paragraphs of a comment in C."""
    lines = [re.sub(r"^ ?\* ?", "", line) for line in comment[2:-2].strip().splitlines()]
    return [*map(escaped, lines), ""]


def library_page():
    """gfs(3): every declaration of gfs.h with the comment above it."""
    about, _, rest = read("include/gfs.h").partition("*/\n")
    declarations = rest.partition('extern "C" {\n#endif\n')[2].partition("#ifdef __cplusplus")[0]
    declarations = re.sub(r"GFS_API | GFS_MUST_CHECK|\s+GFS_MUST_CHECK", "", declarations)
    lines = [*heading(1, "NAME"), "gfs - C library of the chunk storage service", "",
             *heading(1, "SYNOPSIS"), *literal(["#include <gfs.h>", "cc program.c $(pkg-config --cflags --libs gfs)"]),
             *heading(1, "DESCRIPTION"), *comment_text(about + "*/"), *heading(1, "DECLARATIONS")]
    for part in re.split(r"^(/\*.*?\*/)\n", declarations, flags=re.M | re.S):
        if part.startswith("/* ----"):
            lines += heading(2, part.strip("/*- "))
        elif part.startswith("/*"):
            lines += comment_text(part)
        elif part.strip():
            lines += literal(part.strip("\n").splitlines())
    errors = re.findall(r'^GFS_ERR\((\w+), \d+, \w+, (\w+), "(.*)"\)', read("include/gfs_err.tbl"), re.M)
    return lines + heading(1, "ERRORS") + ["With the errno that stands for each in other interfaces.", ""] + \
        [line for name, errno, text in errors
         for line in term(f"GFS_ERR_{name}" if errno != "0" else "GFS_OK",
                          text + (f" ({errno})" if errno != "0" else ""))]


def overview_page():
    """gfs(7)"""
    text = ("GFS is a distributed file store modelled on the GFS paper (Ghemawat, Gobioff, Leung, SOSP 2003). "
            "It splits files into chunks, and stores each chunk on several machines.\n"
            "## Terms\n" + read("docs/reference/README.md").partition("\n## Terms\n")[2])
    return [*heading(1, "NAME"), "gfs - chunk storage service: parts, terms, files", "",
            *heading(1, "DESCRIPTION"), *command_sections(text)]


def mapreduce_page():
    """Of the program in Python, as argparse prints it."""
    def said(*words):
        code = "import sys; from gfs.mapreduce.main import main; sys.argv[0] = 'gfs-mapreduce'; main()"
        env = dict(os.environ, PYTHONPATH=os.path.join(ROOT, "python"), COLUMNS="90")
        done = subprocess.run([sys.executable, "-B", "-c", code, *words], check=True, env=env,
                              capture_output=True, text=True)
        return literal(done.stdout.splitlines())
    return [*heading(1, "NAME"), "gfs-mapreduce - runs MapReduce jobs, and workers for them", "",
            *heading(1, "SYNOPSIS"), "*gfs-mapreduce* [OPTION...] run|worker [ARGUMENT...]", "",
            *heading(1, "DESCRIPTION"), *said("--help"), *heading(1, "RUN"), *said("run", "--help"),
            *heading(1, "WORKER"), *said("worker", "--help")]


def page_sections(path: str) -> list[str]:
    """A page of the manual from its first section on, without links."""
    text = "## " + read(path).partition("\n## ")[2]
    text = re.sub(r"\[([^]\n]*)\]\([^)]*\)", r"\1", text).replace("**", "")
    return command_sections(re.sub(r"^- ", "\n", text, flags=re.M))


def mount_page() -> list[str]:
    """The options as --help has them, and then the sections of docs/reference/mount.md."""
    usage, _, options = told("gfs-mount", "--help").partition("\n\n")
    *synopsis, summary = usage.splitlines()
    rows = re.findall(r"^  (-\S*(?: \S+)*)\s+(.*(?:\n {20}.*)*)", options, re.M)
    return [*heading(1, "NAME"),
            "gfs-mount, mount.gfs, mount.fuse.gfs, umount.fuse.gfs - mount a cluster as a file system",
            "",
            *heading(1, "SYNOPSIS"), *literal([line[len("usage: "):] for line in synopsis]),
            *heading(1, "DESCRIPTION"), escaped(summary), "", *heading(1, "OPTIONS"),
            *(line for name, about in rows for line in term(name, " ".join(about.split()))),
            *page_sections("docs/reference/mount.md")]


def s3_page() -> list[str]:
    return program_page("gfs-s3") + page_sections("docs/reference/s3.md")


def rendered(lines, itself):
    """By scdoc, which knows nothing of two empty lines one behind the other."""
    others = [f"{name}({number})" for name, number in PAGES.items()] + [GFS_3, GFS_7]
    see = ", ".join(f"*{other.replace('(', '*(')}" for other in others if other != itself)
    text = "\n".join([f'{itself} "{version()}"', "", *lines, "", "# SEE ALSO", "", see]) + "\n"
    text = re.sub(r"\n{3,}", "\n\n", text)
    return subprocess.run(["scdoc"], input=text, check=True, capture_output=True, text=True).stdout


def page(program, section):
    special = {"gfs-mapreduce": mapreduce_page, "gfs-mount": mount_page, "gfs-s3": s3_page}
    lines = special[program]() if program in special else program_page(program)
    return rendered(lines, f"{program}({section})")


def program_page(program):
    summary, *rest = told(program, "--help").splitlines()
    usage = f"{program}: {program} BENCH [--OPTION VALUE ...]; "
    markdown = told(program, "--help-markdown")
    is_ctl = program == "gfsctl"
    what = rest[1] if is_ctl else "benchmarks: " + summary.removeprefix(usage) + " " + rest[0] \
        if summary.startswith(usage) else summary.removeprefix(program + ": ")
    lines = [*heading(1, "NAME"), f"{program} - {escaped(what.rstrip('.'))}", "", *heading(1, "SYNOPSIS"),
             f"*{program}* [OPTION...]" + (" COMMAND [ARGUMENT...]" if is_ctl else ""), ""]
    return lines + (global_sections() + heading(1, "COMMANDS") + command_sections(markdown) if is_ctl else
                    heading(1, "OPTIONS") + option_rows(markdown))


def write(folder, name, section, text):
    folder = os.path.join(folder, f"man{section}")
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, f"{name}.{section}"), "w") as out:
        out.write(text)


def main():
    for program, section in PAGES.items():
        if program == "gfs-mapreduce" and os.environ.get("SANITIZE"):
            continue  # Python cannot load a library that has a sanitizer
        write(sys.argv[1], program, section, page(program, section))
    for helper in ("mount.gfs", "mount.fuse.gfs", "umount.fuse.gfs"):
        write(sys.argv[1], helper, 8, ".so man8/gfs-mount.8\n")
    write(sys.argv[1], "gfs", 3, rendered(library_page(), GFS_3))
    write(sys.argv[1], "gfs", 7, rendered(overview_page(), GFS_7))


if __name__ == "__main__":
    main()
