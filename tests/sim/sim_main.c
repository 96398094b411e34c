/*
 * sim: runs seeds. Each in a process of its own, forked, so that what a crash leaks is gone with it
 * and a failed assertion is one failed seed. A seed that failed is run again with its trace: the
 * same seed fails the same way.
 */
#include <assert.h>
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sim_int.h"
#include "sim_overload.h"

#define MAIN_JOBS_MAX    64u
#define MAIN_SEED_S      120u  /* a seed that takes more processor time hangs */
#define MAIN_SEED_WALL_S 1800u /* and so does one that is blocked, however busy the machine is */
#define MAIN_TRACES_MAX  5u
#define MAIN_BOOT_US     (2500 * SIM_MS)
#define MAIN_WORK_MAX_US (240 * SIM_S)
#define MAIN_QUIET_US    (20 * SIM_S)
#define MAIN_FADE_US     (120 * SIM_S) /* see check_fades */
#define MAIN_TIDY_US     (90 * SIM_S)  /* see check_untidy */
#define MAIN_POLL_US     (100 * SIM_MS)
#define MAIN_LATE_SERVER 3u /* three are there from the start */

struct main_options {
    struct sim_options sim;
    uint64_t seeds;
    uint32_t jobs;
    bool twice; /* each seed again, and the two compared */
    bool first; /* no more after one that failed, and no trace */
};

struct main_job {
    pid_t pid;
    uint64_t seed;
    struct sim_result *result;
};

struct main_tally {
    uint64_t failed, events, virtual_us;
    uint64_t traced;
    struct sim_counts counts;
};

/* ---- one seed -------------------------------------------------------------------------------- */

static void run_until(uint64_t until_us)
{
    while (sim_step(until_us)) {
    }
    sim->now_us = until_us;
}

static void run_to_end(bool (*is_over)(void), const char *what)
{
    uint64_t until_us = sim->now_us + MAIN_WORK_MAX_US;

    while (!is_over() && sim->now_us < until_us)
        run_until(sim->now_us + MAIN_POLL_US);
    if (!is_over()) {
        sim_task_dump();
        sim_fail("%s does not come to its end in %llu s without faults", what,
                 MAIN_WORK_MAX_US / SIM_S);
    }
}

static void boot_node(void *arg)
{
    sim_boot(arg);
}

/* A fourth server may come when there are files already. */
static uint64_t boot_delay_us(const struct sim_node *node)
{
    uint64_t delay_us = sim_below(SIM_STREAM_PLAN, 500 * SIM_MS);

    if (node->role == SIM_SERVER && node->number == MAIN_LATE_SERVER &&
        sim_chance(SIM_STREAM_PLAN, 150))
        delay_us += sim_between(SIM_STREAM_PLAN, 3 * SIM_S, 9 * SIM_S);
    return delay_us;
}

static void check_when_quiet(void)
{
    uint64_t until_us;

    run_until(sim->now_us + MAIN_QUIET_US / 2); /* the last reads may heat a chunk yet */
    until_us = sim->now_us + MAIN_FADE_US;
    do { /* a server may be found slow late, when the figures of the others have aged */
        while (check_fades() && sim->now_us < until_us)
            run_until(sim->now_us + MAIN_POLL_US);
        run_until(sim->now_us + MAIN_QUIET_US / 2);
    } while (check_fades() && sim->now_us < until_us);
    if (check_holds_pushes()) /* one that stood still beyond the workload got them only then */
        run_until(sim->now_us + MAIN_QUIET_US / 2);
    check_at_end();
    until_us = sim->now_us + MAIN_TIDY_US;
    while (check_untidy() && sim->now_us < until_us)
        run_until(sim->now_us + MAIN_POLL_US);
    if (check_untidy())
        sim_fail("%s, long after the last operation", check_untidy());
}

static void run_seed(struct sim_result *result)
{
    check_begin();
    for (uint32_t i = 0; i < sim->node_count; i++)
        sim_after(NULL, boot_delay_us(&sim->nodes[i]), "boot", boot_node, &sim->nodes[i]);
    run_until(sim->now_us + MAIN_BOOT_US);
    work_begin();
    sim_fault_begin();
    sim_overload_begin(sim_fault_end_us());
    run_until(sim_fault_end_us());
    sim_fault_heal();
    run_to_end(work_is_over, "the workload");
    check_when_quiet();
    if (sim->options.coding) {
        run_to_end(work_races_are_over, "the scene with races");
        check_when_quiet();
    }
    run_to_end(work_scene_is_over, "the scene");
    sim_trace("end of seed %llu, hash %016llx", (unsigned long long)sim->options.seed,
              (unsigned long long)sim->trace_hash);
    fflush(stdout);
    result->events = sim->events;
    result->trace_hash = sim->trace_hash;
    result->virtual_us = sim_world_age_us();
    result->done = true;
}

static pid_t fork_seed(const struct main_options *options, struct sim_result *result, uint64_t seed,
                       bool keep_trace)
{
    struct sim_options sim_options = options->sim;
    pid_t pid;

    memset(result, 0, sizeof(*result));
    result->seed = sim_options.seed = seed;
    fflush(stdout);
    pid = fork();
    if (pid != 0)
        return pid;
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value.tv_sec = MAIN_SEED_S}, NULL);
    alarm(MAIN_SEED_WALL_S);
    sim_world_begin(&sim_options, result, keep_trace);
    if (sim_options.replication) {
        sim_pairs_run();
        result->done = true;
        _exit(0);
    }
    sim_overload_init();
    sim_coding_init(&result->counts);
    sim_boot_init();
    sim_fault_init();
    run_seed(result);
    _exit(0);
}

static bool wait_for(pid_t pid, int *ret_status)
{
    while (waitpid(pid, ret_status, 0) < 0)
        if (errno != EINTR)
            return false;
    return true;
}

/* ---- many ------------------------------------------------------------------------------------ */

static void tell_failure(const struct main_options *options, struct main_job *job, int status,
                         struct main_tally *tally)
{
    struct sim_result *result = job->result;
    int again;

    tally->failed++;
    if (!result->text[0] && WIFSIGNALED(status))
        snprintf(result->text, sizeof(result->text), "%s",
                 WTERMSIG(status) == SIGPROF || WTERMSIG(status) == SIGALRM
                     ? "it hangs"
                     : strsignal(WTERMSIG(status)));
    printf("seed %llu: FAILED after %llu events, at %.3f s: %s\n", (unsigned long long)job->seed,
           (unsigned long long)result->events, (double)result->virtual_us / 1e6, result->text);
    if (!options->sim.verbose && !options->first && tally->traced++ < MAIN_TRACES_MAX) {
        pid_t pid = fork_seed(options, result, job->seed, true);

        if (pid > 0)
            wait_for(pid, &again);
        printf("---- seed %llu: the end of its trace is above\n", (unsigned long long)job->seed);
    }
    fflush(stdout);
}

static void compare_again(const struct main_options *options, struct main_job *job,
                          struct main_tally *tally)
{
    uint64_t hash = job->result->trace_hash;
    pid_t pid = fork_seed(options, job->result, job->seed, false);
    int status = 0;

    if (pid > 0)
        wait_for(pid, &status);
    if (job->result->trace_hash == hash)
        return;
    tally->failed++;
    printf("seed %llu: FAILED: two runs differ: %016llx %016llx\n", (unsigned long long)job->seed,
           (unsigned long long)hash, (unsigned long long)job->result->trace_hash);
}

static void on_ended(const struct main_options *options, struct main_job *job, int status,
                     struct main_tally *tally)
{
    bool good = WIFEXITED(status) && WEXITSTATUS(status) == 0 && job->result->done;

    job->pid = 0;
    sim_counts_add(&tally->counts, &job->result->counts);
    tally->events += job->result->events;
    tally->virtual_us += job->result->virtual_us;
    if (!good)
        tell_failure(options, job, status, tally);
    else if (options->twice)
        compare_again(options, job, tally);
}

static struct main_job *job_of(struct main_job *jobs, uint32_t count, pid_t pid)
{
    for (uint32_t i = 0; i < count; i++)
        if (jobs[i].pid == pid)
            return &jobs[i];
    return NULL;
}

static void run_all(const struct main_options *options, struct main_tally *tally)
{
    struct main_job jobs[MAIN_JOBS_MAX] = {0};
    struct sim_result *results = mmap(NULL, MAIN_JOBS_MAX * sizeof(*results),
                                      PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    uint64_t next = 0, running = 0;

    assert(results != MAP_FAILED);
    while (next < options->seeds || running > 0) {
        if (options->first && tally->failed > 0)
            next = options->seeds;
        if (next >= options->seeds && running == 0)
            break;
        struct main_job *job = job_of(jobs, options->jobs, 0);
        int status;

        if (job && next < options->seeds) {
            job->seed = options->sim.seed + next++;
            job->result = &results[job - jobs];
            job->pid = fork_seed(options, job->result, job->seed, false);
            assert(job->pid > 0);
            running++;
            continue;
        }
        job = job_of(jobs, options->jobs, wait(&status));
        if (!job)
            continue;
        running--;
        on_ended(options, job, status, tally);
    }
}

/* ---- command line ---------------------------------------------------------------------------- */

static void usage(void)
{
    puts("sim [--seed N] [--seeds K] [--jobs J] [--verbose] [--first] [--twice]\n"
         "    [--masters N] [--servers N] [--clients N] [--racks N] [--ops N] [--fault-ms MS] "
         "[--no-faults]\n"
         "    [--faults kill,power,cut,partition,slow,pause,break,loss,wall,disk,wipe,group,\n"
         "              step,suspend,starve] [--faults overload] [--faults sessions]\n"
         "    [--faults mounts[,async][,restart]] [--faults versions] [--faults rates] [--coding]\n"
         "    [--snapshots] [--replication] [--events]");
}

static uint64_t number(const char *text)
{
    char *end;
    uint64_t value = strtoull(text, &end, 10);

    if (end == text || *end) {
        fprintf(stderr, "sim: %s is not a number\n", text);
        exit(2);
    }
    return value;
}

static void set_option(struct main_options *options, int option, const char *text)
{
    switch (option) {
    case 's':
        options->sim.seed = number(text);
        break;
    case 'k':
        options->seeds = number(text);
        break;
    case 'j':
        options->jobs = (uint32_t)number(text);
        break;
    case 'v':
        options->sim.verbose = true;
        break;
    case '1':
        options->first = true;
        break;
    case '2':
        options->twice = true;
        break;
    case 'M':
        options->sim.masters = (uint32_t)number(text);
        break;
    case 'S':
        options->sim.servers = (uint32_t)number(text);
        break;
    case 'C':
        options->sim.clients = (uint32_t)number(text);
        break;
    case 'R':
        options->sim.racks = (uint32_t)number(text);
        break;
    case 'o':
        options->sim.ops = (uint32_t)number(text);
        break;
    case 'f':
        options->sim.fault_us = number(text) * SIM_MS;
        break;
    case 'n':
        options->sim.no_faults = true;
        break;
    case 'c':
        options->sim.coding = true;
        break;
    case 'P':
        options->sim.replication = true;
        break;
    case 'E':
        options->sim.events = true;
        break;
    case 'Z':
        options->sim.snapshots = true;
        break;
    case 'F':
        options->sim.faults = text;
        break;
    default:
        usage();
        exit(option == 'h' ? 0 : 2);
    }
}

static void parse(int argc, char **argv, struct main_options *ret_options)
{
    static const struct option known[] = {
        {"seed", required_argument, NULL, 's'},    {"seeds", required_argument, NULL, 'k'},
        {"jobs", required_argument, NULL, 'j'},    {"verbose", no_argument, NULL, 'v'},
        {"first", no_argument, NULL, '1'},         {"twice", no_argument, NULL, '2'},
        {"masters", required_argument, NULL, 'M'}, {"servers", required_argument, NULL, 'S'},
        {"clients", required_argument, NULL, 'C'}, {"racks", required_argument, NULL, 'R'},
        {"ops", required_argument, NULL, 'o'},     {"fault-ms", required_argument, NULL, 'f'},
        {"no-faults", no_argument, NULL, 'n'},     {"faults", required_argument, NULL, 'F'},
        {"coding", no_argument, NULL, 'c'},        {"events", no_argument, NULL, 'E'},
        {"snapshots", no_argument, NULL, 'Z'},     {"replication", no_argument, NULL, 'P'},
        {"help", no_argument, NULL, 'h'},          {NULL, 0, NULL, 0},
    };
    int option;

    *ret_options = (struct main_options){.sim.seed = 1, .seeds = 1, .jobs = 1};
    while ((option = getopt_long(argc, argv, "", known, NULL)) != -1)
        set_option(ret_options, option, optarg);
    if (optind < argc || ret_options->jobs == 0 || ret_options->jobs > MAIN_JOBS_MAX ||
        ret_options->sim.masters > SIM_MASTERS_MAX || ret_options->sim.masters == 2 ||
        ret_options->sim.masters == 4 || ret_options->sim.servers > SIM_SERVERS_MAX ||
        ret_options->sim.clients > SIM_CLIENTS_MAX) {
        usage();
        exit(2);
    }
}

/* Most of a seed's time went into memory's first touch: huge pages make it 2.4 times as fast. The C
 * library takes that wish only from the environment that a program begins with. */
static void begin_with_huge_pages(char **argv)
{
    static const char name[] = "GLIBC_TUNABLES";
    if (getenv(name) == NULL && setenv(name, "glibc.malloc.hugetlb=1", 0) == 0)
        execv("/proc/self/exe", argv);
}

extern bool assert_slow_is_on; /* see assert_slow */

int main(int argc, char **argv)
{
    struct main_options options;
    struct main_tally tally = {0};
    uint64_t begun_ms;

    begin_with_huge_pages(argv);
    assert_slow_is_on = true;
    setenv("GFS_CREDENTIAL", "", 1); /* this machine's is not of the simulated ones */
    parse(argc, argv, &options);
    begun_ms = sim_real_ms();
    run_all(&options, &tally);
    /* With fewer operations or other faults, some things need not happen. */
    bool is_usual =
        !options.sim.ops && !options.sim.faults && !options.sim.no_faults && !options.first;
    if (options.sim.coding && !sim_counts_report(&tally.counts, is_usual ? options.seeds : 0)) {
        tally.failed++;
    }
    printf("%llu seeds, %llu failed, %llu events, %.0f s simulated, %.1f s\n",
           (unsigned long long)options.seeds, (unsigned long long)tally.failed,
           (unsigned long long)tally.events, (double)tally.virtual_us / 1e6,
           (double)(sim_real_ms() - begun_ms) / 1e3);
    return tally.failed ? 1 : 0;
}
