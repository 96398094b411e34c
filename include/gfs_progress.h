/* gfs_progress: how a long request tells that it advances. Layer 0. */
#ifndef GFS_PROGRESS_H
#define GFS_PROGRESS_H

/* Begins the detail of a BUSY that answers a retry, if the first try is still running and has
 * advanced. The client's timeout then starts again. The rest is for people. */
#define GFS_IN_PROGRESS "in progress: "

/* In the client library, which does not export it: gets that rest, for the calling thread's
 * requests. NULL: nobody does. */
void long_call_watch(void (*on_progress)(const char *text));

#endif
