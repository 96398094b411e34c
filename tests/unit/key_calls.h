/* Requests with object keys, to the master of master_rig.h. */
#ifndef TESTS_UNIT_KEY_CALLS_H
#define TESTS_UNIT_KEY_CALLS_H

#include <sys/stat.h>

#include "inode.pb-c.h"
#include "master_calls.h"
#include "object.pb-c.h"

#define KEY        GFS__FOLLOW__FOLLOW_KEY
#define OK(call)   assert_int_equal(call, GFS_OK)
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup_with_trash, rig_teardown)

static uint64_t bucket;

/* Its inode is 0 if it was not found. */
static inline Gfs__Attr find(uint64_t base, const char *path, Gfs__Follow follow)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    struct rig_answer answer;
    msg.base_inode = base;
    msg.path = rig_bytes(path);
    msg.follow = follow;
    enum gfs_err err = rig_call(GFS_MSG_LOOKUP, &msg, &answer);
    assert_true(err == GFS_OK || err == GFS_ERR_NOT_FOUND);
    Gfs__Attr attr = err == GFS_OK ? *((Gfs__LookupReply *)answer.msg)->attr : (Gfs__Attr){0};
    rig_free_msg(&answer);
    return attr;
}

static inline Gfs__Attr stored(const char *path)
{
    return find(0, path, GFS__FOLLOW__FOLLOW_NONE);
}

static inline uint64_t object(const char *key)
{
    return find(bucket, key, KEY).inode;
}

static inline void make_bucket(void)
{
    make_dir("/b");
    bucket = stored("/b").inode;
}

/* Creates an anonymous file, and returns the request that publishes it. */
static inline Gfs__PublishRequest prepare_put(const char *key)
{
    Gfs__CreateRequest create = GFS__CREATE_REQUEST__INIT;
    Gfs__PublishRequest publish = GFS__PUBLISH_REQUEST__INIT;
    struct rig_answer answer;
    create.base_inode = publish.base_inode = bucket;
    create.path = publish.path = rig_bytes(key);
    create.follow = publish.follow = KEY;
    create.anonymous = create.parents = publish.parents = publish.replace = true;
    OK(rig_call(GFS_MSG_CREATE, &create, &answer));
    publish.inode = ((Gfs__CreateReply *)answer.msg)->attr->inode;
    rig_free_msg(&answer);
    return publish;
}

static inline uint64_t put(const char *key)
{
    Gfs__PublishRequest publish = prepare_put(key);
    OK(rig_do(GFS_MSG_PUBLISH, &publish));
    return publish.inode;
}

static inline enum gfs_err remove_key(const char *key)
{
    Gfs__RemoveRequest msg = GFS__REMOVE_REQUEST__INIT;
    msg.base_inode = bucket;
    msg.path = rig_bytes(key);
    msg.follow = KEY;
    return rig_do(GFS_MSG_REMOVE, &msg);
}

static inline enum gfs_err rename_key(const char *from, const char *to, Gfs__Condition *condition)
{
    Gfs__RenameRequest msg = GFS__RENAME_REQUEST__INIT;
    msg.from_base = msg.to_base = bucket;
    msg.from = rig_bytes(from);
    msg.to = rig_bytes(to);
    msg.follow = KEY;
    msg.condition = condition;
    return rig_do(GFS_MSG_RENAME, &msg);
}

static inline enum gfs_err make_symlink(const char *path, const char *target)
{
    Gfs__MknodRequest msg = GFS__MKNOD_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.format = S_IFLNK;
    msg.target = rig_bytes(target);
    return rig_do(GFS_MSG_MKNOD, &msg);
}

#endif
