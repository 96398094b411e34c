"""The planted bugs of the versions of objects, in the format of mutants.py."""

GUARD = "master/objects/versions/version_guard.c"
ALTER = "master/objects/versions/version_alter.c"
VERSIONS = "master/objects/buckets/versions.c"

VERSIONS_MUTANTS = [
    ("versions: a file that is being written is moved into the archive", GUARD,
     "(has_links || !ns_identify(request->ns, current.file).is_recorded)", "has_links"),
    ("versions: a tree is removed without its versions", GUARD,
     "        guard->unkept = at->inode;\n", ""),
    ("versions: a hard link takes a version's id away", GUARD,
     "{.rule = NS_KEEP_KNOWN};\n    return guard_find_unkept(guard, file);", "{0};\n    return 0;"),
    ("versions: a retry makes another version", GUARD,
     "if (is_done(service, request)) {", "if (false) {"),
    ("versions: a file is written under the lease of an earlier open", ALTER,
     "if (request->session == NULL || !request->opens ||", "if (true ||"),
    ("versions: a record becomes valid while its file has a lease", ALTER,
     "may_validate && ends_leases(guard, file)", "false"),
    ("versions: a truncation continues its client's last version", ALTER,
     "writer->writes && how != TRUNCATES", "writer->writes"),
    ("versions: a clock that goes back reorders them", VERSIONS,
     "min_u64(stamp > least ? stamp : least, VERSION_STAMP_MAX)", "stamp"),
    ("versions: removing a delete marker brings nothing back",
     "master/objects/versions/version_plan.c",
     "(is_current || was_marker) && holds_data(&next)", "is_current && holds_data(&next)"),
    ("versions: a locked one is removed by its id", "master/objects/versions/version_change.c",
     "err = service_retention_check(request, name.at.inode, op->detail);", "err = GFS_OK;"),
    ("versions: the journal forgets that the mtime was set", "master/fs/inodes/record.c",
     "    record->mtime_sets = inode->mtime_sets;\n", ""),
]
