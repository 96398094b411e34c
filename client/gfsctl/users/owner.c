/* owner: chmod and chown, and how permissions and owners are written. */
#include "owner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "accounts.h"
#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"

/* ---- permissions ---- */

/* The letters before the sign, as the bits that they mean; 0: there are none. */
static uint32_t parse_who(const char **inout_at)
{
    uint32_t who = 0;
    for (; **inout_at && strchr("ugoa", **inout_at); (*inout_at)++)
        who |= **inout_at == 'u'   ? 04700
               : **inout_at == 'g' ? 02070
               : **inout_at == 'o' ? 01007
                                   : 07777;
    return who;
}

/* The letters after the sign, as bits; execute bits from X are shifted, see GFS_MODE_X. */
static uint32_t parse_what(const char **inout_at, uint32_t who)
{
    uint32_t bits = 0;
    for (; **inout_at && strchr("rwxXst", **inout_at); (*inout_at)++) {
        switch (**inout_at) {
        case 'r':
            bits |= who & 0444;
            break;
        case 'w':
            bits |= who & 0222;
            break;
        case 'x':
            bits |= who & 0111;
            break;
        case 'X':
            bits |= GFS_MODE_X(who & 0111);
            break;
        case 's':
            bits |= who & 06000;
            break;
        default:
            bits |= 01000;
        }
    }
    return bits;
}

/* Octal, or as chmod(1) takes it: u+x,go=rX. The bits of *ret_keep stay as they are; without u, g,
 * o or a, the bits of `umask` are left alone. */
static bool owner_parse_mode(const char *text, uint32_t umask, uint32_t *ret_mode,
                             uint32_t *ret_keep)
{
    size_t len = strlen(text);
    uint32_t mode = 0, keep = 07777, dir_keep = S_ISUID | S_ISGID; /* = alone leaves these */
    if (len > 0 && len <= 4 && strspn(text, "01234567") == len) {
        *ret_mode = (uint32_t)strtoul(text, NULL, 8);
        *ret_keep = 0;
        return true;
    }
    for (const char *at = text; at == text || *at++ == ',';) {
        uint32_t said = parse_who(&at), who = said ? said : 07777 & ~umask;
        if (!*at || !strchr("+-=", *at))
            return false;
        while (*at && strchr("+-=", *at)) {
            char sign = *at++;
            uint32_t bits = parse_what(&at, who);
            if (sign == '-') { /* where X does not apply, there is no execute bit to remove */
                bits = (bits | bits / GFS_MODE_X(1)) & 07777;
            }
            uint32_t gone = sign != '=' ? bits : said ? said | bits : 07777;
            keep &= ~gone;
            dir_keep &= ~bits;
            mode = (mode & ~(gone | GFS_MODE_X(gone))) | (sign == '-' ? 0 : bits);
        }
        if (!*at) {
            *ret_mode = mode;
            *ret_keep = keep | GFS_MODE_X(dir_keep & ~keep);
            return true;
        }
    }
    return false;
}

void owner_mode_text(const struct gfs_attr *attr, char ret_text[OWNER_MODE_TEXT_BYTES])
{
    static const char letters[] = "rwxrwxrwx";
    ret_text[0] = out_type_letter(attr) == 'f' ? '-' : out_type_letter(attr);
    for (unsigned i = 0; i < 9; i++)
        ret_text[i + 1] = attr->mode & 0400u >> i ? letters[i] : '-';
    for (unsigned i = 0; i < 3; i++)
        if (attr->mode & 04000u >> i) {
            bool has_x = ret_text[3 * i + 3] == 'x';
            ret_text[3 * i + 3] = i < 2 ? (has_x ? 's' : 'S') : (has_x ? 't' : 'T');
        }
    ret_text[10] = '\0';
}

static enum ctl_exit owner_check_mode(struct ctl *ctl)
{
    uint32_t mode, keep;
    return owner_parse_mode(ctl->args[0], 0, &mode, &keep)
               ? CTL_OK
               : ctl_usage(ctl, "invalid mode '%s'; write it as 640 or u+x,go-w", ctl->args[0]);
}

struct owner_change {
    uint32_t mode, keep, uid, gid;
};

/* False for a link to nothing in the cluster, which stands for itself. */
static bool leads_elsewhere(const struct ctl *ctl, const char *path)
{
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    struct gfs_inode_attr target = {.struct_size = sizeof(target)};
    struct gfs_attr attr;
    return gfs_stat(ctl->fs, path, &attr) == GFS_OK && GFS_IS_LINK(attr.mode) &&
           gfs_stat_at(ctl->fs, 0, path, &target, &call) != GFS_ERR_NOT_FOUND;
}

char *owner_follow(const struct ctl *ctl, const char *path)
{
    return leads_elsewhere(ctl, path) ? links_follow(ctl, path) : ctl_escape(path, false);
}

enum ctl_exit owner_change_each(struct ctl *ctl, bool follows,
                                enum gfs_err (*make)(struct ctl *ctl, const void *change,
                                                     const char *path, uint64_t *ret_changed),
                                const void *change)
{
    struct out_list list = {0};
    enum ctl_exit result = CTL_OK;
    ctl->go_on = ctl->arg_count > 2 ? CTL_GO_ON_NAMES : NULL;
    for (int i = 1; i < ctl->arg_count && !ctl_is_over(ctl); i++) {
        uint64_t changed = 0;
        char *path = follows ? owner_follow(ctl, ctl->args[i]) : ctl_escape(ctl->args[i], false);
        if (path == NULL) {
            result = CTL_FAILED;
            continue;
        }
        enum gfs_err err = make(ctl, change, path, &changed);
        free(path);
        if (err != GFS_OK) {
            result = ctl_fail_gfs(ctl, err, NULL);
        } else if (ctl->json) {
            cJSON *object = out_object();
            out_add_text(object, "path", ctl->args[i]);
            out_add_u64(object, "changed", changed);
            out_list_add(&list, object);
        }
    }
    if (ctl->json && result == CTL_OK)
        out_list_end(&list);
    return result;
}

static enum gfs_err change_mode(struct ctl *ctl, const void *arg, const char *path,
                                uint64_t *ret_changed)
{
    const struct owner_change *change = arg;
    return gfs_change_mode(ctl->fs, path, change->mode, change->keep,
                           ctl_has(ctl, CTL_OPTION_RECURSIVE), ret_changed);
}

static enum ctl_exit owner_chmod(struct ctl *ctl)
{
    struct owner_change change = {0};
    /* Checked before. */
    (void)owner_parse_mode(ctl->args[0], ctl_umask(), &change.mode, &change.keep);
    return owner_change_each(ctl, true, change_mode, &change);
}

COMMAND("chmod", "[-R] MODE PATH...", "change permissions",
        "MODE is octal or symbolic, as in chmod(1). Permissions are enforced only in clusters that "
        "require credentials; see gfsctl help security.",
        "gfsctl chmod 640 /etc/app.conf\n"
        "gfsctl chmod -R u=rwX,go=rX /films",
        (CTL_WITH(RECURSIVE)), 2, -1, owner_check_mode, owner_chmod, USERS, 1,
        .paths = CTL_PATHS_ALL_BUT_FIRST);

/* ---- owners ---- */

enum ctl_exit owner_find_user(const struct ctl *ctl, const char *text, uint32_t *ret_uid)
{
    struct auth_ids ids = {0};
    enum ctl_exit result =
        auth_uid_parse(text, &ids) ? CTL_OK : accounts_find_user(ctl, text, &ids);
    if (result == CTL_OK) {
        *ret_uid = ids.uid;
    }
    return result;
}

enum ctl_exit owner_find_group(const struct ctl *ctl, const char *text, uint32_t *ret_gid)
{
    struct auth_ids number = {0};
    if (!auth_uid_parse(text, &number)) {
        return accounts_find_group(ctl, text, ret_gid);
    }
    *ret_gid = number.uid;
    return CTL_OK;
}

/* By name, where there is one: two accounts may share a number. */
static enum ctl_exit find_first_group(const struct ctl *ctl, const char *user, uint32_t *ret_gid)
{
    struct auth_ids ids = {0};
    const char *found = auth_uid_parse(user, &ids) ? accounts_user_name(ids.uid) : user;
    char *name = found ? ctl_escape(found, false) : NULL;
    enum ctl_exit result = name ? accounts_find_user(ctl, name, &ids) : CTL_OK;
    free(name);
    if (result == CTL_OK && ids.gid_count == 0)
        return ctl_usage(ctl, "user %s has no primary group on this machine", user);
    if (result == CTL_OK)
        *ret_gid = ids.gids[0];
    return result;
}

/* OWNER, OWNER:GROUP, :GROUP, or OWNER: for the owner's login group. */
static enum ctl_exit parse_owner(const struct ctl *ctl, uint32_t *ret_uid, uint32_t *ret_gid)
{
    char *user = ctl_escape(ctl->args[0], false), *group = strchr(user, ':');
    enum ctl_exit result = CTL_OK;
    *ret_uid = *ret_gid = GFS_OWNER_KEEP;
    if (group)
        *group++ = '\0';
    if (!*user && (!group || !*group))
        result = ctl_usage(ctl, "invalid owner '%s'; write it as OWNER, OWNER:GROUP or :GROUP",
                           ctl->args[0]);
    if (*user)
        result = owner_find_user(ctl, user, ret_uid);
    if (result == CTL_OK && group && *group) {
        bool is_private = strcmp(group, user) == 0 && group[strspn(group, "0123456789")] != '\0' &&
                          accounts_has_unnamed_group(user);
        *ret_gid = *ret_uid;
        result = is_private ? CTL_OK : owner_find_group(ctl, group, ret_gid);
    }
    if (result == CTL_OK && group && !*group)
        result = find_first_group(ctl, user, ret_gid);
    free(user);
    return result;
}

static enum ctl_exit owner_check(struct ctl *ctl)
{
    uint32_t uid, gid;
    return parse_owner(ctl, &uid, &gid);
}

static enum gfs_err change_owner(struct ctl *ctl, const void *arg, const char *path,
                                 uint64_t *ret_changed)
{
    const struct owner_change *change = arg;
    if (leads_elsewhere(ctl, path)) {
        (void)ctl_fail(ctl, "warning: this changes the symbolic link %s, not its target", path);
    }
    return gfs_set_owner(ctl->fs, path, change->uid, change->gid,
                         ctl_has(ctl, CTL_OPTION_RECURSIVE), ret_changed);
}

static enum ctl_exit owner_chown(struct ctl *ctl)
{
    struct owner_change change = {0};
    enum ctl_exit result = parse_owner(ctl, &change.uid, &change.gid);
    return result == CTL_OK ? owner_change_each(ctl, false, change_owner, &change) : result;
}

COMMAND("chown", "[-R] OWNER[:GROUP]|:GROUP PATH...", "change the owner or group",
        "A new file belongs to the user who created it. The cluster stores numeric ids; names are "
        "looked up in the CA's names file (gfsctl help security), then on this machine. In a "
        "cluster that requires credentials, only the group admin may change a file's owner.",
        "gfsctl chown ann:staff /films/movie.mkv\n"
        "gfsctl chown -R 1000 /home/ann",
        (CTL_WITH(RECURSIVE)), 2, -1, owner_check, owner_chown, USERS, 2,
        .paths = CTL_PATHS_ALL_BUT_FIRST);

/* Caches the last lookup: listings repeat the same ids, and each lookup may query a directory
 * service. */
struct owner_last {
    bool known;
    uint32_t id;
    char name[OWNER_NAME_BYTES];
};

static const char *name_of(struct owner_last *last, uint32_t id, const char *(*find)(uint32_t id))
{
    if (!last->known || last->id != id) {
        const char *found = find(id);
        last->known = true;
        last->id = id;
        if (found && strlen(found) < OWNER_NAME_BYTES)
            snprintf(last->name, OWNER_NAME_BYTES, "%s", found);
        else
            snprintf(last->name, OWNER_NAME_BYTES, "%u", id);
    }
    return last->name;
}

const char *owner_user(uint32_t uid)
{
    static struct owner_last last;
    return name_of(&last, uid, accounts_user_name);
}

const char *owner_group(uint32_t gid)
{
    static struct owner_last last;
    return name_of(&last, gid, accounts_group_name);
}
