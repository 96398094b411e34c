/* As an administrator it finds every way to a file: its names, the objects that these are, and its
 * copies in snapshots. Then it puts each user's question to access_decide, and to the master's
 * check of file permissions. */
#include "readers.h"

#include <string.h>
#include <sys/stat.h>

#include "access.pb-c.h"
#include "client/lib/admin/admin.h"
#include "client/s3/auth/s3_auth.h"
#include "client/s3/object/s3_object.h"
#include "common/mounts/mounts.h"

#define VERSIONS_PATH GFS_OBJECT_PRIVATE_DIR "/" BUCKET_VERSIONS_DIR "/"

struct way {
    struct way *next;
    uint64_t inode;
    const char *path;          /* of an object, or of the snapshot that has the inode */
    struct access_query query; /* for an object */
};

struct readers {
    struct gateway gateway;
    struct request request;
    const char *path, *user;
    bool is_json;
    struct gfs_inode_attr attr;
    Gfs__AccessReply *names;
    struct way *objects, *snapshots;
    Gfs__Accounts *users, *policies;
    size_t count;
    enum gfs_err err;
};

struct answer {
    bool may_read;
    const char *why;
};

static void add_way(struct readers *self, struct way **list, struct way way)
{
    way.next = *list;
    *list = memcpy(request_alloc(&self->request, sizeof(way)), &way, sizeof(way));
}

static char *text_of(struct readers *self, ProtobufCBinaryData text)
{
    return request_printf(&self->request, "%.*s", (int)text.len, (const char *)text.data);
}

/* It keeps the first error in self->err, and then returns NULL. */
static Gfs__AccessReply *ask_master(struct readers *self, Gfs__AccessRequest *msg)
{
    Gfs__AccessReply *reply = NULL;
    msg->for_report = true;
    if (self->err == GFS_OK) {
        self->err = newer_ask(self->gateway.fs, GFS_MSG_ACCESS, &msg->base, "readers", &reply);
    }
    return reply;
}

/* False if nothing is there, or after an error. */
static bool find(struct readers *self, uint64_t base, const char *path, uint32_t flags,
                 struct gfs_inode_attr *ret_attr)
{
    *ret_attr = (struct gfs_inode_attr){.struct_size = sizeof(*ret_attr)};
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = flags};
    enum gfs_err err = gfs_stat_at(self->gateway.fs, base, path, ret_attr, &call);
    bool is_missing = err == GFS_ERR_NOT_FOUND || err == GFS_ERR_NOT_DIR ||
                      err == GFS_ERR_STALE_HANDLE || err == GFS_ERR_NAME_TOO_LONG;
    self->err = self->err == GFS_OK && !is_missing ? err : self->err;
    return err == GFS_OK;
}

static Gfs__AccessReply *find_names(struct readers *self, uint64_t inode)
{
    Gfs__AccessRequest msg = GFS__ACCESS_REQUEST__INIT;
    msg.inode = inode;
    Gfs__AccessReply *reply = ask_master(self, &msg);
    if (reply != NULL && reply->n_rights > 0) {
        self->err = failure_set(GFS_ERR_UNSUPPORTED, "the master is too old; upgrade it first");
    }
    return reply;
}

/* `stored` is the path within the bucket; NULL: its directory. */
static enum s3_err load_object(struct readers *self, struct way way, const char *stored)
{
    struct request *request = &self->request;
    char key[COMPOUND_KEY_BYTES] = "", *record = NULL;
    size_t len_bytes = 0;
    struct s3_acl *acl = NULL;
    bool is_earlier = stored != NULL && text_has_prefix(stored, VERSIONS_PATH);
    if ((stored != NULL && !stored_path_key(stored + is_earlier * strlen(VERSIONS_PATH), key)) ||
        (is_earlier && compound_key_split(key) == NULL)) {
        return S3_ERR_NO_SUCH_KEY;
    }
    if (S_ISDIR(self->attr.mode)) {
        way.query.action = IAM_LIST_BUCKET;
        way.query.prefix = request_printf(request, "%s%s", key, stored != NULL ? "/" : "");
        add_way(self, &self->objects, way);
        way.query.action = IAM_LIST_BUCKET_VERSIONS;
        add_way(self, &self->objects->next, way);
        return S3_OK;
    }
    enum gfs_err err = gfs_getxattr_at(self->gateway.fs, self->attr.inode, "", OBJECT_RECORD_XATTR,
                                       &record, &len_bytes, NULL);
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return S3_ERR_INTERNAL_ERROR;
    }
    struct object_meta *meta = request_alloc(request, sizeof(*meta));
    object_record_unpack(&request->arena, &self->attr, record, len_bytes, meta, NULL);
    gfs_free(record);
    enum s3_err result =
        file_acl_load(request, way.query.bucket, &self->attr, S3_ERR_NO_SUCH_KEY, &acl);
    struct access_object *object = request_alloc(request, sizeof(*object));
    *object = (struct access_object){&self->attr, &meta->tags, acl};
    way.query.action = IAM_GET_OBJECT;
    way.query.key = request_printf(request, "%s", key);
    way.query.object = object;
    way.query.version = meta->version[0] != '\0' ? meta->version : "null";
    add_way(self, &self->objects, way);
    way.query.version = NULL;
    if (!is_earlier) {
        add_way(self, &self->objects, way);
    }
    return result;
}

static void load_objects(struct readers *self)
{
    struct gfs_inode_attr dir;
    if (!find(self, 0, self->gateway.options.root, GFS_CALL_FOLLOW, &dir)) {
        return;
    }
    Gfs__AccessReply *real = find_names(self, dir.inode);
    for (size_t i = 0; self->err == GFS_OK && real->n_names > 0 && i < self->names->n_names; i++) {
        const char *root = text_of(self, real->names[0]);
        struct way way = {.path = text_of(self, self->names->names[i])};
        if (!mounts_is_within(way.path, root) || strcmp(way.path, root) == 0) {
            continue;
        }
        char *rest = text_of(self, self->names->names[i]) + strlen(root) + (root[1] != '\0');
        enum s3_err result = bucket_find(&self->request, strsep(&rest, "/"), &way.query.bucket);
        result = result == S3_OK ? load_object(self, way, rest) : result;
        self->err = result != S3_OK && s3_err_info(result)->status >= 500 ? GFS_ERR_IO : GFS_OK;
    }
    gfs__access_reply__free_unpacked(real, NULL);
}

/* A snapshot may have the file under any name, or an earlier file under one of its names. */
static void load_snapshots(void *arg, const Gfs__SnapshotsOfDir *dir)
{
    const uint64_t live_bits = (UINT64_C(1) << GFS_SNAPSHOTS_SHIFT) - 1;
    struct readers *self = arg;
    const char *above = text_of(self, dir->path), *stem = above + (above[1] == '\0');
    for (size_t i = 0; self->err == GFS_OK && i < dir->n_snapshots; i++) {
        struct gfs_inode_attr top, old;
        char *path = request_printf(&self->request, "%s/" GFS_SNAPSHOTS_DIR "/%s", stem,
                                    text_of(self, dir->snapshots[i]->name));
        if (!find(self, 0, path, 0, &top)) {
            continue;
        }
        uint64_t same = (top.inode & ~live_bits) | self->attr.inode;
        if (find(self, same, "", 0, &old)) {
            add_way(self, &self->snapshots, (struct way){.inode = same, .path = path});
        }
        for (size_t k = 0; k < self->names->n_names; k++) {
            const char *name = text_of(self, self->names->names[k]);
            if (mounts_is_within(name, above) && strcmp(name, above) != 0 &&
                find(self, top.inode, name + strlen(stem) + 1, GFS_CALL_NO_SYMLINKS, &old) &&
                old.inode != same && (old.mode & S_IFMT) == (self->attr.mode & S_IFMT)) {
                add_way(self, &self->snapshots, (struct way){.inode = old.inode, .path = path});
            }
        }
    }
}

static enum gfs_err load(struct readers *self)
{
    struct gfs *fs = self->gateway.fs;
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    enum gfs_err err = account_list(fs, ACCOUNT_USER, &self->users);
    err = err == GFS_OK ? account_list(fs, ACCOUNT_POLICY, &self->policies) : err;
    self->err = err == GFS_OK ? gfs_stat_at(fs, 0, self->path, &self->attr, &call) : err;
    self->names = find_names(self, self->attr.inode);
    if (self->err == GFS_OK && self->names->n_names > 0) {
        load_objects(self);
        err = self->err == GFS_OK ? snapshots_call_list(fs, "/", true, load_snapshots, self) : err;
    }
    return self->err != GFS_OK ? self->err : err;
}

/* As an object by its path, or if that is NULL by the inode. Gateways do not act as root. */
static struct answer ask_files(struct readers *self, struct request *request, const char *path,
                               uint64_t inode)
{
    const struct gfs_caller *caller = request->call.caller;
    Gfs__AccessRequest msg = GFS__ACCESS_REQUEST__INIT;
    uint32_t gids[AUTH_GIDS_MAX] = {caller->gid};
    for (msg.n_gids = 1; msg.n_gids <= caller->group_count && msg.n_gids < AUTH_GIDS_MAX;
         msg.n_gids++) {
        gids[msg.n_gids] = caller->groups[msg.n_gids - 1];
    }
    msg.gids = gids;
    msg.is_other = true;
    msg.uid = caller->uid != 0 || path == NULL ? caller->uid : AUTH_ID_NOBODY;
    msg.path = (ProtobufCBinaryData){path != NULL ? strlen(path) : 0, (uint8_t *)path};
    msg.inode = inode;
    struct answer answer = {false, "see gfsctl access"};
    Gfs__AccessReply *reply = ask_master(self, &msg);
    for (size_t i = 0; reply != NULL && i < reply->n_rights; i++) {
        if (strcmp(reply->rights[i]->name, "read") == 0 && reply->rights[i]->is_allowed) {
            answer = (struct answer){true, request_printf(request, "%s", reply->rights[i]->why)};
        }
    }
    gfs__access_reply__free_unpacked(reply, NULL);
    return answer;
}

static struct answer ask_files_and_snapshots(struct readers *self, struct request *request)
{
    const struct answer live = ask_files(self, request, NULL, self->attr.inode);
    for (const struct way *way = self->snapshots; !live.may_read && way != NULL; way = way->next) {
        if (self->err == GFS_OK && ask_files(self, request, NULL, way->inode).may_read) {
            char *why = request_printf(request, "the snapshot %s", way->path);
            for (char *at = why; *at != '\0'; at++) {
                *at = *at < ' ' || *at > '~' || *at == '"' || *at == '\\' ? '?' : *at;
            }
            return (struct answer){true, why};
        }
        self->err = self->err == GFS_ERR_STALE_HANDLE ? GFS_OK : self->err; /* it has expired */
    }
    return live;
}

static struct answer ask_object(struct readers *self, struct request *request,
                                const struct way *way)
{
    const struct access_verdict verdict = access_decide(request, &way->query);
    for (enum access_role role = ACCESS_AS_OWNER; role >= ACCESS_AS_CALLER; role--) {
        if ((verdict.roles & role) == 0) {
            continue;
        }
        access_assume(request, way->query.bucket, role, verdict.policy);
        if (ask_files(self, request, way->path, 0).may_read) {
            return (struct answer){true,
                                   verdict.policy != NULL && role == ACCESS_AS_OWNER
                                       ? request_printf(request, "the policy %s", verdict.policy)
                                       : verdict.reason};
        }
    }
    return (struct answer){false, verdict.is_forbidden ? request->message
                                  : verdict.roles != 0 ? "file permissions"
                                                       : "nothing grants it"};
}

static struct answer ask_s3(struct readers *self, struct request *request)
{
    struct answer first = {false, "it is in no bucket"};
    for (const struct way *way = self->objects; !first.may_read && way != NULL; way = way->next) {
        const struct answer answer = ask_object(self, request, way);
        first = answer.may_read || way == self->objects ? answer : first;
    }
    return first;
}

/* Names and reasons have no character that needs an escape. */
static void print(struct readers *self, const char *user, struct answer files, struct answer s3)
{
    if (self->err != GFS_OK || (!files.may_read && !s3.may_read && *self->user == '\0')) {
        return;
    }
    if (self->is_json) {
        printf("%s{\"user\":\"%s\",\"files\":%s,\"files_why\":\"%s\",\"s3\":%s,\"s3_why\":\"%s\"}",
               self->count > 0 ? "," : "[", user, files.may_read ? "true" : "false", files.why,
               s3.may_read ? "true" : "false", s3.why);
    } else {
        if (self->count == 0) {
            printf("%-20s %-29s %s\n", "USER", "AS A FILE", "IN S3");
        }
        printf("%-20s %-4s %-24s %-4s %s\n", user, files.may_read ? "yes:" : "no:", files.why,
               s3.may_read ? "yes:" : "no:", s3.why);
    }
    self->count++;
}

static enum gfs_err add_grants(const struct readers *self, const Gfs__Account *user,
                               struct known_key *key)
{
    char message[IAM_MESSAGE_BYTES];
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; i < user->n_all_policies; i++) {
        for (size_t j = 0; err == GFS_OK && j < self->policies->n_accounts; j++) {
            const Gfs__Account *policy = self->policies->accounts[j];
            err = strcmp(policy->id + 1, user->all_policies[i]) == 0
                      ? known_key_grant(key, policy, message)
                      : GFS_OK;
        }
    }
    return err;
}

/* For one set of ids; NULL: anonymous. A person whose sign-in has expired can sign in again, so
 * counts. It keeps the answers that allow reading. */
static void examine_ids(struct readers *self, const char *name, const Gfs__Account *user,
                        struct answer *inout_files, struct answer *inout_s3)
{
    struct gfs_s3_key stored = {.struct_size = sizeof(stored),
                                .gid_count = 1,
                                .gids = {AUTH_ID_NOBODY}};
    struct answer files = {false, user == NULL ? "it needs a credential" : user->problem};
    struct answer s3 = files;
    struct known_key *key = NULL;
    struct request request;
    request_init(&request, &self->gateway);
    request.method = "GET";
    request.is_secure = request.is_hypothetical = true;
    if (user == NULL) {
        s3 = ask_s3(self, &request);
    } else if (*user->problem == '\0' || user->has_expired || user->refuses_only_keys) {
        COPY_TEXT(stored.user, name);
        stored.uid = user->number;
        for (uint32_t i = 0; i < user->n_gids && i < GFS_ACCESS_KEY_GIDS_MAX;
             stored.gid_count = ++i) {
            stored.gids[i] = user->gids[i];
        }
        need_success(known_key_new(&stored, &key, (char[IAM_MESSAGE_BYTES]){0}) == GFS_OK);
        self->err = add_grants(self, user, key);
        auth_act_for_key(&request, key);
        files = ask_files_and_snapshots(self, &request);
        s3 = user->refuses_only_keys ? s3 : ask_s3(self, &request);
    }
    if (inout_files->why == NULL || files.may_read > inout_files->may_read) {
        *inout_files =
            (struct answer){files.may_read, request_printf(&self->request, "%s", files.why)};
    }
    if (inout_s3->why == NULL || s3.may_read > inout_s3->may_read) {
        *inout_s3 = (struct answer){s3.may_read, request_printf(&self->request, "%s", s3.why)};
    }
    request_release(&request);
    known_key_free(key);
}

static void examine(struct readers *self, const Gfs__Account *user)
{
    const char *name = user != NULL ? user->id + 1 : "(anonymous)";
    struct answer files = {0}, s3 = {0};
    if (user == NULL || user->n_variants == 0) {
        examine_ids(self, name, user, &files, &s3);
    }
    for (size_t i = 0; user != NULL && self->err == GFS_OK && i < user->n_variants; i++) {
        examine_ids(self, name, user->variants[i], &files, &s3);
    }
    if (user != NULL && user->is_admin && !files.may_read && *self->user != '\0') {
        files = (struct answer){true, "an administrator"};
    }
    print(self, name, files, s3);
}

int readers_main(char **argv)
{
    static struct readers self = {.gateway.has_credential = true,
                                  .attr.struct_size = sizeof(self.attr)};
    self.gateway.options.root = argv[READERS_ROOT];
    self.path = argv[READERS_PATH];
    self.user = argv[READERS_USER];
    self.is_json = strcmp(argv[READERS_FORMAT], "json") == 0;
    request_init(&self.request, &self.gateway);
    self.request.call.caller = NULL;

    self.err = gfs_connect(argv[READERS_MASTERS],
                           &(struct gfs_options){.credential = argv[READERS_CREDENTIAL]},
                           &self.gateway.fs);
    self.err = self.err == GFS_OK ? load(&self) : self.err;
    if (self.err == GFS_OK && *self.user == '\0') {
        examine(&self, NULL);
    }
    for (size_t i = 0; self.err == GFS_OK && i < self.users->n_accounts; i++) {
        if (*self.user == '\0' || strcmp(self.user, self.users->accounts[i]->id + 1) == 0) {
            examine(&self, self.users->accounts[i]);
        }
    }
    bool is_done = self.err == GFS_OK && (self.count > 0 || *self.user == '\0');
    if (!is_done) {
        log_plain("gfsctl: readers: %s", self.err != GFS_OK
                                             ? gfs_last_error()
                                             : "there is no such user; see gfsctl user ls");
    } else if (self.is_json || self.count == 0) {
        puts(!self.is_json ? "only administrators" : self.count > 0 ? "]" : "[]");
    }
    gfs_disconnect(self.gateway.fs);
    return is_done ? 0 : 1;
}
