#include "peer.h"

#include <errno.h>
#include <ftw.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define TIMEOUT_MS 20000U
#define SCHEME     "gfs://"

bool peer_init(struct peer *peer, const struct ctl *ctl, const char *credential)
{
    const char *tmp = getenv("TMPDIR");
    *peer =
        (struct peer){.ctl = *ctl, .dir = ctl_join(tmp && *tmp ? tmp : "/tmp", "gfs-peer-XXXXXX")};
    peer->ctl.fs = NULL;
    peer->ctl.cluster = peer->ctl.url_master = NULL;
    peer->ctl.master = peer->masters;
    peer->ctl.timeout_ms = ctl->timeout_ms != 0 ? ctl->timeout_ms : TIMEOUT_MS;
    if (mkdtemp(peer->dir) != NULL) {
        peer->ctl.credential = peer->path = ctl_join(peer->dir, "credential");
    }
    if (peer->path == NULL ||
        (*credential && !whole_file_replace(peer->path, 0600, credential, strlen(credential)))) {
        (void)ctl_fail(ctl, "%s: %s", peer->dir, strerror(errno));
        return false;
    }
    return true;
}

bool peer_enrol(struct peer *peer, const struct join_token *token, uint64_t *ret_pair)
{
    char detail[AUTH_DETAIL_BYTES] = "";
    const struct enrolment_file file = {peer->path, {.role = AUTH_ROLE_USER, .name = "any"}};
    const struct enrolment enrolment = {token, &file, 1, peer->ctl.timeout_ms};
    struct auth_file *issued = NULL;
    if (token->role == AUTH_ROLE_USER && (enrolment_run(&enrolment, detail) != GFS_OK ||
                                          auth_file_open(peer->path, &issued, detail) != GFS_OK)) {
        const char *advice = strstr(detail, "token create");
        (void)ctl_fail(&peer->ctl, "%.*s%s",
                       advice != NULL ? (int)(advice - detail) : (int)sizeof detail, detail,
                       advice != NULL ? "replication token" : "");
        return false;
    }
    *ret_pair = issued != NULL ? auth_pair_of(auth_file_subject(issued)) : 0;
    auth_file_free(issued);
    if (*ret_pair == 0) {
        (void)ctl_fail(&peer->ctl, "the token is not from gfsctl replication token");
    }
    return *ret_pair != 0;
}

char *peer_credential(const struct peer *peer)
{
    char *text = NULL;
    FILE *file = peer->path != NULL ? fopen(peer->path, "re") : NULL;
    if (file == NULL || getdelim(&text, &(size_t){0}, '\0', file) < 0 || ferror(file)) {
        free(text);
        text = ctl_escape("", false);
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return text;
}

Gfs__ReplicationPullReply *peer_call(struct peer *peer, const Gfs__ReplicationPullRequest *msg)
{
    struct ctl *ctl = &peer->ctl;
    Gfs__ReplicationPullReply *reply = NULL;
    if (ctl->fs == NULL && (peer->path == NULL || !enrolment_masters(peer->path, peer->masters))) {
        (void)ctl_fail(ctl, "there is no usable credential for the other cluster");
        return NULL;
    }
    enum gfs_err err = ctl->fs == NULL ? connect_quietly(ctl, &ctl->fs) : GFS_OK;
    if (err == GFS_OK) {
        err = archive_call_pair(ctl->fs, GFS_MSG_REPLICATION_PULL, &msg->base, NULL, &reply);
    }
    peer->is_silent = connect_is_silence(err);
    if (err == GFS_OK && reply->state != NULL && reply->offer != NULL) {
        return reply;
    }
    const char *text = gfs_last_error(), *cause = strstr(text, "permitted: ");
    if (strstr(text, "was revoked") != NULL) {
        text = "it has ended the pairing; run gfsctl replication stop here too";
    }
    (void)ctl_fail(ctl, "the other cluster %s: %s%s",
                   peer->is_silent ? "does not answer" : "refuses",
                   cause != NULL ? cause + strlen("permitted: ") : text,
                   peer->is_silent ? "; if both have moved, run gfsctl replication redirect" : "");
    gfs__replication_pull_reply__free_unpacked(reply, NULL);
    if (connect_is_silence(err) || err == GFS_ERR_CREDENTIAL) { /* its masters may have changed */
        gfs_disconnect(ctl->fs);
        ctl->fs = NULL;
    }
    return NULL;
}

bool peer_redirect(struct peer *peer, const char *masters)
{
    char detail[AUTH_DETAIL_BYTES] = "there is no usable credential for the other cluster";
    if (peer->path == NULL || renewal_redirect(peer->path, masters, 0, detail) != GFS_OK) {
        (void)ctl_fail(&peer->ctl, "%s", detail);
        return false;
    }
    return true;
}

void peer_follow(struct peer *peer, const char *address)
{
    if (!peer->is_silent || strncmp(address, SCHEME, strlen(SCHEME)) != 0) {
        return;
    }
    const char *rest = address + strlen(SCHEME);
    char *masters = ctl_format("%.*s", (int)strcspn(rest, "/"), rest);
    char detail[AUTH_DETAIL_BYTES];
    if (strcmp(masters, peer->masters) != 0) {
        peer->is_silent = renewal_redirect(peer->path, masters, 0, detail) != GFS_OK;
    }
    free(masters);
}

char *peer_own_address(const struct ctl *ctl, const char *dir)
{
    char credential[AUTH_PATH_BYTES], masters[MAX(AUTH_PATH_BYTES, AUTH_MASTERS_BYTES)];
    return connect_describe(ctl, masters, credential) == CTL_OK &&
                   enrolment_masters(credential, masters)
               ? ctl_format(SCHEME "%s%s", masters, dir)
               : ctl_escape("", false);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    return remove(path);
}

void peer_release(struct peer *peer)
{
    gfs_disconnect(peer->ctl.fs);
    if (peer->path != NULL) {
        (void)nftw(peer->dir, remove_one, 1, FTW_DEPTH | FTW_PHYS);
    }
    free(peer->path);
    free(peer->dir);
}
