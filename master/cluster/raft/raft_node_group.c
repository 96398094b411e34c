/* How a member gets into its group, and how the group changes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft_conf.h"
#include "raft_node_impl.h"

/* ---- the group ----------------------------------------------------------------------------- */
/* Takes first. */
static void node_begin_entering(struct raft_node *node, uint64_t group_id, void *take_first,
                                size_t first_bytes, raft_node_done *done, void *arg,
                                enum gfs_err err)
{
    struct raft_node_entering *entering = calloc(1, sizeof(*entering));
    if (entering == NULL) {
        raft_free(take_first);
        done(arg, GFS_ERR_NO_MEMORY);
        return;
    }
    uint64_t group = node->core != NULL ? raft_store_group(node->store) : 0;
    *entering = (struct raft_node_entering){
        .group_id = group_id,
        .first = take_first,
        .first_bytes = first_bytes,
        .done = done,
        .arg = arg,
        .err = err,
    };
    pthread_mutex_lock(&node->lock);
    if (err == GFS_OK && group == 0 && node->entering == NULL && !node->failed) {
        node->entering = entering;
        pthread_cond_signal(&node->work);
    } else {
        if (err == GFS_OK) {
            entering->err = group == 0 ? GFS_ERR_BUSY : group == group_id ? GFS_OK : GFS_ERR_EXISTS;
        }
        entering->next = node->answered;
        node->answered = entering;
        raft_node_post(node);
    }
    pthread_mutex_unlock(&node->lock);
}

void raft_node_form(struct raft_node *node, uint64_t group_id,
                    const struct raft_node_member *members, size_t count, raft_node_done *done,
                    void *arg)
{
    void *first = NULL;
    size_t first_bytes = 0;
    enum gfs_err err =
        group_id != 0 && raft_conf_has(members, count, node->member_id) ? GFS_OK : GFS_ERR_INVAL;
    if (err == GFS_OK) {
        err = raft_conf_encode(members, count, &first, &first_bytes);
    }
    node_begin_entering(node, group_id, first, first_bytes, done, arg, err);
}

void raft_node_join(struct raft_node *node, uint64_t group_id, raft_node_done *done, void *arg)
{
    node_begin_entering(node, group_id, NULL, 0, done, arg, group_id == 0 ? GFS_ERR_INVAL : GFS_OK);
}

/* ---- changes of the group ------------------------------------------------------------------ */
/* Refused ones are answered by the next turn. */
static void node_answer(struct raft_node *node, enum gfs_err err, raft_node_done *done, void *arg)
{
    if (err == GFS_OK) {
        raft_node_moved(node);
        return;
    }
    node_begin_entering(node, 0, NULL, 0, done, arg, err);
}

void raft_node_add(struct raft_node *node, uint64_t id, const char *address, raft_node_done *done,
                   void *arg)
{
    enum gfs_err err = GFS_ERR_NOT_LEADER;
    if (raft_node_works(node)) {
        err = raft_core_add(node->core, loop_now_ms(), id, address, done, arg);
    }
    node_answer(node, err, done, arg);
}

void raft_node_remove(struct raft_node *node, uint64_t id, raft_node_done *done, void *arg)
{
    enum gfs_err err = GFS_ERR_NOT_LEADER;
    if (raft_node_works(node)) {
        err = raft_core_remove(node->core, loop_now_ms(), id, done, arg);
    }
    node_answer(node, err, done, arg);
}

void raft_node_transfer(struct raft_node *node, uint64_t to, raft_node_done *done, void *arg)
{
    enum gfs_err err = GFS_ERR_NOT_LEADER;
    if (raft_node_works(node)) {
        err = raft_core_transfer(node->core, loop_now_ms(), to, done, arg);
    }
    node_answer(node, err, done, arg);
}

enum gfs_err raft_node_check_transfer(struct raft_node *node, uint64_t to)
{
    return raft_node_works(node) ? raft_core_check_transfer(node->core, loop_now_ms(), to)
                                 : GFS_ERR_NOT_LEADER;
}

void raft_node_step_down(struct raft_node *node)
{
    if (raft_node_works(node)) {
        raft_core_step_down(node->core, loop_now_ms());
        raft_node_moved(node);
    }
}

void raft_node_set_yields(struct raft_node *node, bool yields)
{
    if (raft_node_works(node)) {
        raft_core_set_yields(node->core, yields);
    }
}

void raft_node_set_fitness(struct raft_node *node, enum raft_node_fitness fitness)
{
    if (raft_node_works(node)) {
        raft_core_set_fitness(node->core, fitness);
    }
}

/* ---- the state of another member ----------------------------------------------------------- */
enum gfs_err raft_node_point(const struct raft_node *node, uint64_t index,
                             struct raft_point *ret_point)
{
    return raft_node_works(node) ? raft_core_point(node->core, index, ret_point)
                                 : GFS_ERR_NOT_FOUND;
}

void raft_node_lend(struct raft_node *node, uint64_t index, uint64_t for_ms)
{
    if (raft_node_works(node)) {
        raft_core_lend(node->core, loop_now_ms(), index, for_ms);
    }
}

void raft_point_release(struct raft_point *point)
{
    raft_free(point->members);
    memset(point, 0, sizeof(*point));
}

enum gfs_err raft_point_set_members(struct raft_point *point, const void *members,
                                    size_t members_bytes)
{
    struct raft_node_member list[RAFT_NODE_MEMBERS_MAX];
    size_t count;
    enum gfs_err err = raft_conf_decode(members, members_bytes, list, &count);
    if (err != GFS_OK) {
        return err;
    }
    void *copy = raft_malloc(members_bytes);
    if (copy == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    memcpy(copy, members, members_bytes);
    point->members = copy;
    point->members_bytes = members_bytes;
    return GFS_OK;
}

static enum gfs_err node_begin_at(struct raft_store *store, uint64_t group_id,
                                  struct raft_point *point)
{
    struct raft_node_member members[RAFT_NODE_MEMBERS_MAX];
    size_t count;
    struct raft_loaded loaded;
    if (raft_store_group(store) != 0 && raft_store_group(store) != group_id) {
        return GFS_ERR_EXISTS;
    }
    enum gfs_err err =
        raft_conf_decode(point->members, point->members_bytes, members, &count) == GFS_OK &&
                point->index > 0 && point->term > 0
            ? GFS_OK
            : GFS_ERR_CORRUPT;
    if (err == GFS_OK && raft_store_group(store) == 0) {
        err = raft_store_enter(store, group_id, NULL, 0);
    }
    if (err == GFS_OK) {
        err = raft_store_load(store, &loaded);
    }
    if (err != GFS_OK) {
        return err;
    }
    err = raft_loaded_begin_at(&loaded, point) ? raft_store_replace(store, &loaded)
                                               : GFS_ERR_STALE_HANDLE;
    raft_loaded_release(&loaded);
    return err;
}

enum gfs_err raft_node_begin_at(const char *dir, uint64_t group_id, struct raft_point *take_point,
                                char *ret_text, size_t text_bytes)
{
    struct raft_store *store = NULL;
    enum gfs_err err = raft_store_open(dir, &store, ret_text, text_bytes);
    if (err == GFS_OK) {
        err = node_begin_at(store, group_id, take_point);
        if (err != GFS_OK) {
            snprintf(ret_text, text_bytes, "%s: %s", dir, gfs_err_text(err));
        }
    }
    raft_store_close(store);
    raft_point_release(take_point);
    return err;
}

enum gfs_err raft_node_begin_alone(const char *dir, uint64_t group_id, const char *address,
                                   uint64_t term, char *ret_text, size_t text_bytes)
{
    struct raft_node_member self = {.voter = true};
    struct raft_point point = {.index = 1, .term = term, .members_index = 1};
    struct raft_store *store = NULL;
    enum gfs_err err = raft_store_open(dir, &store, ret_text, text_bytes);
    if (err == GFS_OK) {
        self.id = raft_store_member(store);
        snprintf(self.address, sizeof(self.address), "%s", address);
        err = raft_conf_encode(&self, 1, &point.members, &point.members_bytes);
        if (err == GFS_OK) {
            err = node_begin_at(store, group_id, &point);
        }
        if (err != GFS_OK) {
            snprintf(ret_text, text_bytes, "%s: %s", dir, gfs_err_text(err));
        }
    }
    raft_store_close(store);
    raft_point_release(&point);
    return err;
}

static enum gfs_err node_recover(struct raft_store *store, uint64_t group_id, const char *address,
                                 uint64_t term)
{
    struct raft_node_member self = {.id = raft_store_member(store), .voter = true};
    struct raft_entry entry = {.type = RAFT_CHANGE};
    struct raft_loaded loaded;
    snprintf(self.address, sizeof(self.address), "%s", address);
    enum gfs_err err = raft_store_load(store, &loaded);
    if (err != GFS_OK) {
        return err;
    }
    entry.term = (loaded.term > term ? loaded.term : term) + 1;
    err = raft_conf_encode(&self, 1, &entry.buf.base, &entry.buf.len);
    if (err == GFS_OK) {
        err = raft_store_regroup(store, group_id, loaded.first_index + loaded.count, &entry);
        raft_free(entry.buf.base);
    }
    raft_loaded_release(&loaded);
    return err;
}

enum gfs_err raft_node_recover(const char *dir, uint64_t group_id, const char *address,
                               uint64_t term, char *ret_text, size_t text_bytes)
{
    struct raft_store *store = NULL;
    enum gfs_err err = raft_store_open(dir, &store, ret_text, text_bytes);
    if (err == GFS_OK) {
        err = node_recover(store, group_id, address, term);
        if (err != GFS_OK) {
            snprintf(ret_text, text_bytes, "%s: %s", dir, gfs_err_text(err));
        }
    }
    raft_store_close(store);
    return err;
}
