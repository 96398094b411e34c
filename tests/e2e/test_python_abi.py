"""The Python package declares the structs, enums and functions of gfs.h a second time: the same?"""

import ctypes
import os
import re
import subprocess
import sys

from daemon import ROOT

sys.path.insert(0, os.path.join(ROOT, "python"))

from gfs import _inode_structs, _library, admin, admin_values, client, file, values  # noqa: E402

# Names that Python keeps for itself.
RENAMED = {
    ("gfs_repair_copy", "source"): "from",
    ("gfs_policy_value", "source"): "from",
    ("gfs_policy_quota", "source"): "from",
    ("gfs_rebuild", "is_pass"): "pass",
    ("gfs_miscount", "actual"): "is",
}
PRIVATE = {
    "gfs_options": client._COptions,
    "gfs_create_options": client._CCreateOptions,
    "gfs_dirent": client._CDirent,
    "gfs_record": file._CRecord,
    "gfs_range": file._CRange,
    "gfs_policy_change": admin._CPolicyChange,
    "gfs_call": _inode_structs.Call,
    "gfs_inode_attr": _inode_structs.InodeAttr,
    "gfs_new_file": _inode_structs.NewFile,
    "gfs_lock": _inode_structs.Lock,
}
ENUMS = {
    "GFS_TYPE": values.FileType, "GFS_OPEN": values.OpenFlags, "GFS_REPLICA": values.ReplicaState,
    "GFS_SERVER": values.ServerDuty, "GFS_ORIGIN": admin_values.Origin,
    "GFS_OPTION": admin_values.OptionSource, "GFS_EVENT": admin_values.EventLevel,
    "GFS_FOUND": admin_values.Found, "GFS_MISCOUNT": admin_values.MiscountKind,
    "GFS_LOCK": _inode_structs.LockType, "GFS_CHANGE": admin_values.ChangeKind,
}


def header_text():
    text = ""
    for name in ("gfs_err.h", "gfs.h", "gfs_admin.h", "gfs_inode.h", "gfs_coding.h", "gfs_watch.h"):
        with open(os.path.join(ROOT, "include", name)) as header:
            text += header.read()
    return re.sub(r"/\*.*?\*/", "", text, flags=re.S)


def structures():
    found = dict(PRIVATE)
    for module in (values, admin_values):
        for cls in vars(module).values():
            if hasattr(cls, "hints"):
                found[cls.C.__name__] = cls.C
    return found


def test_structs_and_enums(folder):
    checks = []
    for name, made in structures().items():
        checks.append((f"sizeof(struct {name})", ctypes.sizeof(made)))
        for field, _ in made._fields_:
            there = RENAMED.get((name, field), field)
            checks.append((f"offsetof(struct {name}, {there})", getattr(made, field).offset))
    for prefix, cls in ENUMS.items():
        checks += [(f"{prefix}_{member.name}", member.value) for member in cls]
    checks += [(f"GFS_{name}", value) for name, value in vars(_inode_structs).items()
               if name.isupper()]
    source, program = os.path.join(folder, "abi.c"), os.path.join(folder, "abi")
    with open(source, "w") as out:
        out.write("#include <stddef.h>\n#include <stdio.h>\n#include <gfs_inode.h>\n"
                  "#include <gfs_coding.h>\n#include <gfs_watch.h>\nint main(void)\n{\n")
        out.writelines(f'    printf("%zu\\n", (size_t){what});\n' for what, _ in checks)
        out.write("}\n")
    subprocess.run(["gcc", "-I", os.path.join(ROOT, "include"), "-o", program, source], check=True)
    real = subprocess.run([program], check=True, capture_output=True, text=True).stdout.split()
    wrong = [f"{what} is {there}, in Python {here}"
             for (what, here), there in zip(checks, map(int, real), strict=True) if there != here]
    assert not wrong, "\n".join(wrong)


def c_type(parameter):
    """A parameter of the header as ctypes has it."""
    if re.match(r"const char \*\w+$", parameter):
        return ctypes.c_char_p
    if "*" in parameter or "[" in parameter:
        return ctypes.c_void_p
    kinds = {"uint32_t": ctypes.c_uint32, "uint64_t": ctypes.c_uint64, "int64_t": ctypes.c_int64,
             "size_t": ctypes.c_size_t, "int": ctypes.c_int, "enum": ctypes.c_int,
             "bool": ctypes.c_bool}
    return kinds[parameter.split()[0]]


def test_functions():
    declared = {match[2]: (match[1], [" ".join(one.split()) for one in match[3].split(",")])
                for match in re.finditer(r"GFS_API ([^;(]*?)\b(gfs_\w+)\(([^;]*?)\)[^;)]*;", header_text())}
    ours = {**_library.CALLS, **{name: types[1:] for name, types in _library.OTHERS.items()}}
    for name, types in ours.items():
        result, parameters = declared[name]
        theirs = () if parameters == ["void"] else tuple(c_type(one) for one in parameters)
        assert theirs == tuple(types), f"{name}({', '.join(parameters)})"
        assert (result.strip() == "enum gfs_err") == (name in _library.CALLS), name
