#include "account_calls.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/reply/reply_module.h"

enum gfs_err account_change(struct gfs *fs, Gfs__AccountChangeRequest msg)
{
    uint8_t id[GFS_UUID_BYTES];
    msg.op_id = fs_make_id(fs, id);
    return newer_ask(fs, GFS_MSG_ACCOUNT_CHANGE, &msg.base, ACCOUNT_FEATURE, NULL);
}

/* Moves the page's records and its marker. */
static enum gfs_err append(Gfs__Accounts *all, Gfs__Accounts *page)
{
    char *next = all->next;
    Gfs__Account **list =
        realloc(all->accounts, (all->n_accounts + page->n_accounts + 1) * sizeof(void *));
    if (list == NULL) {
        return failure_set(GFS_ERR_NO_MEMORY, ACCOUNT_FEATURE ": out of memory");
    }
    for (size_t i = 0; i < page->n_accounts; i++) {
        list[all->n_accounts++] = page->accounts[i];
    }
    all->accounts = list;
    all->next = page->next;
    page->next = next;
    page->n_accounts = 0;
    return GFS_OK;
}

static enum gfs_err list_pages(struct gfs *fs, Gfs__AccountsRequest msg, Gfs__Accounts **ret_all)
{
    Gfs__Accounts *all = NULL;
    enum gfs_err err = newer_ask(fs, GFS_MSG_ACCOUNTS, &msg.base, ACCOUNT_FEATURE, &all);
    while (err == GFS_OK && all->next[0] != '\0') {
        Gfs__Accounts *page = NULL;
        msg.after = all->next;
        err = newer_ask(fs, GFS_MSG_ACCOUNTS, &msg.base, ACCOUNT_FEATURE, &page);
        err = err == GFS_OK ? append(all, page) : err;
        gfs__accounts__free_unpacked(page, NULL);
    }
    if (err != GFS_OK) {
        gfs__accounts__free_unpacked(all, NULL);
        return err;
    }
    *ret_all = all;
    return GFS_OK;
}

enum gfs_err account_list(struct gfs *fs, enum account_kind kind, Gfs__Accounts **ret_all)
{
    Gfs__AccountsRequest msg = GFS__ACCOUNTS_REQUEST__INIT;
    msg.after = (char[]){(char)kind, '\0'};
    msg.as_stored = kind == 0;
    return list_pages(fs, msg, ret_all);
}

enum gfs_err account_list_for_standby(struct gfs *fs, bool is_whole, Gfs__Accounts **ret_all)
{
    Gfs__AccountsRequest msg = GFS__ACCOUNTS_REQUEST__INIT;
    msg.as_stored = msg.for_standby = true;
    msg.for_directory = !is_whole;
    return list_pages(fs, msg, ret_all);
}
