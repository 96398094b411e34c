/* It reads the bucket and the object as an administrator. Then it puts each user's question to
 * access_decide, and to the master's check of file permissions. */
#include "readers.h"

#include <string.h>
#include <sys/stat.h>

#include "client/lib/admin/admin.h"
#include "client/s3/auth/s3_auth.h"
#include "client/s3/object/s3_object.h"
#include "common/mounts/mounts.h"

struct readers {
    struct gateway gateway;
    struct request request;
    const char *path, *user;
    bool is_json;
    struct gfs_inode_attr attr;
    struct object_meta meta;
    struct access_object object;
    struct access_query query; /* without a bucket, S3 does not show the path */
    Gfs__Accounts *users, *policies;
    size_t count;
    enum gfs_err err;
};

struct answer {
    bool may_read;
    const char *why;
};

static enum s3_err load_object(struct readers *self, const char *stored)
{
    struct request *request = &self->request;
    char key[STORED_PATH_KEY_MAX_BYTES + 1] = "", *record = NULL;
    size_t len_bytes = 0;
    struct s3_acl *acl = NULL;
    if (stored != NULL && !stored_path_key(stored, key)) {
        return S3_ERR_NO_SUCH_KEY;
    }
    if (S_ISDIR(self->attr.mode)) {
        self->query.action = IAM_LIST_BUCKET;
        self->query.prefix = request_printf(request, "%s%s", key, stored != NULL ? "/" : "");
        return S3_OK;
    }
    enum gfs_err err = gfs_getxattr_at(self->gateway.fs, self->attr.inode, "", OBJECT_RECORD_XATTR,
                                       &record, &len_bytes, NULL);
    if (err != GFS_OK && err != GFS_ERR_NO_ATTR) {
        return S3_ERR_INTERNAL_ERROR;
    }
    object_record_unpack(&request->arena, &self->attr, record, len_bytes, &self->meta, NULL);
    gfs_free(record);
    enum s3_err result =
        file_acl_load(request, self->query.bucket, &self->attr, S3_ERR_NO_SUCH_KEY, &acl);
    self->object = (struct access_object){&self->attr, &self->meta.tags, acl};
    self->query.action = IAM_GET_OBJECT;
    self->query.key = request_printf(request, "%s", key);
    self->query.object = &self->object;
    return result;
}

static enum gfs_err load(struct readers *self)
{
    struct gfs *fs = self->gateway.fs;
    const char *root = self->gateway.options.root;
    enum gfs_err err = account_list(fs, ACCOUNT_USER, &self->users);
    err = err == GFS_OK ? account_list(fs, ACCOUNT_POLICY, &self->policies) : err;
    err = err == GFS_OK ? gfs_stat_at(fs, 0, self->path, &self->attr, &self->request.call) : err;
    if (err != GFS_OK || !mounts_is_within(self->path, root) || strcmp(self->path, root) == 0) {
        return err;
    }
    char *rest =
        request_printf(&self->request, "%s", self->path + strlen(root) + (root[1] != '\0'));
    const char *name = strsep(&rest, "/");
    enum s3_err result = bucket_find(&self->request, name, &self->query.bucket);
    result = result == S3_OK ? load_object(self, rest) : result;
    self->query.bucket = result == S3_OK ? self->query.bucket : NULL;
    return result != S3_OK && s3_err_info(result)->status >= 500 ? GFS_ERR_IO : GFS_OK;
}

/* Gateways do not act as root. */
static struct answer ask_files(struct readers *self, const struct gfs_caller *caller)
{
    struct gfs_identity who = {.uid = caller->uid != 0 ? caller->uid : AUTH_ID_NOBODY,
                               .gid_count = 1,
                               .gids = {caller->gid}};
    struct gfs_right *rights = NULL;
    size_t count = 0;
    bool may_read = false, is_member = caller->gid == self->attr.gid;
    for (size_t i = 0; i < caller->group_count; i++) {
        who.gids[who.gid_count++] = caller->groups[i];
        is_member |= caller->groups[i] == self->attr.gid;
    }
    self->err = self->err == GFS_OK
                    ? gfs_access(self->gateway.fs, self->path, &who, &rights, &count)
                    : self->err;
    for (size_t i = 0; i < count; i++) {
        may_read |= strcmp(rights[i].name, "read") == 0 && rights[i].is_allowed;
    }
    gfs_free(rights);
    if (!may_read) {
        return (struct answer){false, "see gfsctl access"};
    }
    return (struct answer){true, who.uid == self->attr.uid          ? "its owner"
                                 : is_member                        ? "its group"
                                 : (self->attr.mode & S_IROTH) != 0 ? "its mode for others"
                                                                    : "its POSIX ACL"};
}

static struct answer ask_s3(struct readers *self, struct request *request)
{
    if (self->query.bucket == NULL) {
        return (struct answer){false, "it is in no bucket"};
    }
    const struct access_verdict verdict = access_decide(request, &self->query);
    for (enum access_role role = ACCESS_AS_OWNER; role >= ACCESS_AS_CALLER; role--) {
        access_assume(request, self->query.bucket, role, verdict.policy);
        if ((verdict.roles & role) != 0 && ask_files(self, request->call.caller).may_read) {
            return (struct answer){true,
                                   verdict.policy != NULL
                                       ? request_printf(request, "the policy %s", verdict.policy)
                                       : verdict.reason};
        }
    }
    return (struct answer){false, verdict.is_forbidden ? request->message
                                  : verdict.roles != 0 ? "file permissions"
                                                       : "nothing grants it"};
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

/* A NULL user is anonymous. A person whose sign-in has expired can sign in again, so counts. */
static void examine(struct readers *self, const Gfs__Account *user)
{
    struct gfs_s3_key stored = {.struct_size = sizeof(stored),
                                .gid_count = 1,
                                .gids = {AUTH_ID_NOBODY}};
    struct answer files = {false, user == NULL ? "it needs a credential" : user->problem};
    struct known_key *key = NULL;
    struct request request;
    request_init(&request, &self->gateway);
    request.method = "GET";
    request.is_secure = request.is_hypothetical = true;
    if (user == NULL) {
        print(self, "(anonymous)", files, ask_s3(self, &request));
    } else if (*user->problem != '\0' && strstr(user->problem, "expired") == NULL) {
        print(self, user->id + 1, files, files);
    } else {
        COPY_TEXT(stored.user, user->id + 1);
        stored.uid = user->number;
        for (uint32_t i = 0; i < user->n_gids && i < GFS_ACCESS_KEY_GIDS_MAX;
             stored.gid_count = ++i) {
            stored.gids[i] = user->gids[i];
        }
        need_success(known_key_new(&stored, &key, (char[IAM_MESSAGE_BYTES]){0}) == GFS_OK);
        self->err = add_grants(self, user, key);
        auth_act_for_key(&request, key);
        files = ask_files(self, &request.principal.caller);
        print(self, user->id + 1, files, ask_s3(self, &request));
    }
    request_release(&request);
    known_key_free(key);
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
    if (self.err == GFS_OK && S_ISLNK(self.attr.mode)) {
        log_plain("gfsctl: readers: that is a symbolic link; give its target");
        gfs_disconnect(self.gateway.fs);
        return 1;
    }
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
