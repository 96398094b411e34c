# Generates from include/gfs_msg.tbl what the C preprocessor cannot derive from it.
#
#   -v table=descriptors   the protobuf-c descriptor of each message, which is named in snake case;
#                          -v protos="a b" names the .proto files
#   -v table=requests      the requests that the master's service handles: those sent only to
#                          masters, and not only by masters

function descriptor(name,    snake) {
    if (name in seen)
        return
    seen[name] = 1
    snake = name
    gsub(/[A-Z]/, "_&", snake)
    printf "#define GFS_DESCRIPTOR_%s (&gfs_%s__descriptor)\n", name, tolower(snake)
}

BEGIN {
    FS = "[(,] *"
    print "/* Generated from include/gfs_msg.tbl by tools/msg_tables.awk. */"
    count = split(protos, names, " ")
    for (i = 1; i <= count; i++)
        printf "#include \"%s.pb-c.h\"\n", names[i]
}

$1 == "GFS_MSG" && table == "descriptors" {
    descriptor($4)
    descriptor($5)
}

$1 == "GFS_MSG" && table == "requests" && $7 == "\"M\"" && $6 != "\"M\"" {
    printf "MASTER_REQUEST(GFS_MSG_%s, request_%s)\n", $2, tolower($2)
}
