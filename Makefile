# make          builds everything into $(BUILD)
# make demo     the story: build, cluster, 256 MiB stored thrice, a chunkserver killed, read back, whole again
# make test     unit and end-to-end tests
# make help     the rest
#
# Layout: every .c below common/ master/ chunkserver/ client/ goes into one archive a role (mains
# excepted); every tests/unit/test_NAME.c is one cmocka program; every tests/fuzz/fuzz_NAME.c one
# fuzz target. Missing Debian packages are installed by the first step of a build (tools/deps.sh),
# so nothing is asked of pkg-config before a recipe runs.

# Trying the built-in rules on every header takes a second in each run of make.
MAKEFLAGS += --no-builtin-rules

BUILD   ?= build
# make predefines CC and AR; a value of the user's own stays.
ifeq ($(origin CC),default)
CC := gcc
endif
ifeq ($(origin AR),default)
AR := gcc-ar
endif
PROTOCC ?= protoc-c
PYTHON  ?= /usr/bin/python3
VERSION := $(shell sed -n 's/^VERSION = "\(.*\)"$$/\1/p' python/gfs/_version.py)
SANITIZE ?=
OPT     ?= -O2 -g
JOBS    ?= $(shell nproc 2>/dev/null || echo 2)
PREFIX  ?= /usr/local
LIBDIR  ?= $(PREFIX)/lib
# mount(8) looks for mount.gfs in /sbin only.
SBINDIR ?= $(PREFIX)/sbin
UNITDIR ?= $(PREFIX)/lib/systemd/system
# Where Debian's zsh looks below /usr, and every zsh below its own prefix.
ZSH_DIR ?= $(if $(filter /usr,$(PREFIX)),vendor-completions,site-functions)

PKGS    := libevent_core libevent_pthreads libssl libcrypto libprotobuf-c libisal libcjson libsystemd
# Only where they are used: loading libjose starts libcrypto (see master/main.c).
JOSE_LIBS := -Wl,--push-state,--as-needed -ljose -ljansson -Wl,--pop-state
# Asked once, when first needed: by then tools/deps.sh has run.
PKG_CFLAGS = $(eval PKG_CFLAGS := $(shell pkg-config --cflags $(PKGS)))$(PKG_CFLAGS)
PKG_LIBS   = $(eval PKG_LIBS := $(shell pkg-config --libs $(PKGS)) -lleveldb -lpthread \
             -lm $(JOSE_LIBS))$(PKG_LIBS)
# LEVELDB=static: daemons take LevelDB's archive where there is one, and give it a faster checksum
# (common/kv/kv_crc.c) and faster writes (kv_io.c). Sanitizers know only the shared library as code
# that is not theirs.
LEVELDB ?= $(if $(SANITIZE),shared,static)
LEVELDB_FILES := libleveldb.a libsnappy.so.1 libstdc++.so.6
LEVELDB_FOUND = $(foreach file,$(LEVELDB_FILES),$(shell $(CC) -print-file-name=$(file)))
LEVELDB_STATIC = $(if $(filter-out /% static,$(LEVELDB) $(LEVELDB_FOUND)),,\
                 -Xlinker --wrap=_ZN7leveldb6crc32c6ExtendEjPKcm $(call obj,common/kv/kv_crc.c) \
                 $(foreach name,open write fdatasync close,-Xlinker --wrap=$(name)) -u __wrap_open \
                 $(LEVELDB_FOUND) $(filter-out -lleveldb,$(PKG_LIBS)))
# Of masters, and of daemons only: libgfs and its users do without.
RAFT_LIBS := -lraft
DAEMON_LIBS := -lmicrohttpd -lseccomp
# Of gfsctl, for its shell.
EDIT_LIBS := -ledit
# Of gfs-mount.
FUSE_LIBS := -lfuse3 -lmicrohttpd
# Of gfs-csi.
CSI_LIBS := -lnghttp2
# Of gfs-s3.
S3_LIBS := -lexpat -lmicrohttpd -lgnutls -lseccomp

SAN_FLAGS := $(if $(SANITIZE),-fsanitize=$(SANITIZE) -DGFS_SANITIZED \
             $(if $(findstring undefined,$(SANITIZE)),-fno-sanitize-recover=undefined))
WARN    := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith \
           -Wwrite-strings -Wvla -Wno-unused-parameter $(WERROR)
CPPFLAGS += -D_GNU_SOURCE -I. -Iinclude -I$(BUILD)/proto
CFLAGS  += -std=gnu23 $(OPT) -fPIC -fvisibility=hidden -fno-omit-frame-pointer $(WARN) $(SAN_FLAGS)
# Or GCC leaves the padding of initialized structs as it was, and with {0} most of a union. Some are
# hashed, compared or stored whole. Clang clears both anyway.
CFLAGS  += $(if $(findstring clang,$(CC)),,-fzero-init-padding-bits=all)
# Binding a symbol at its first call saves the vector registers on the stack, and so leaves there a
# key that was just copied.
override LDFLAGS += -Wl,-z,now $(SAN_FLAGS)

# COVERAGE=1: each program marks the functions that it enters in a file, for make coverage.
ifdef COVERAGE
CFLAGS += -finstrument-functions -finstrument-functions-exclude-file-list=/usr/
override LDFLAGS += tools/affected/marks.c -DMARKS='"$(abspath $(BUILD))/marks/$(subst /,+,$(@:$(BUILD)/%=%))"'
endif

# One short line a step; V=1 shows the commands.
Q := $(if $(V),,@)
say = $(if $(V),,@printf '  %-6s %s\n' $(1) $@)

PROTOS    := $(wildcard include/proto/*.proto)
PROTO_C   := $(PROTOS:include/proto/%.proto=$(BUILD)/proto/%.pb-c.c)
PROTO_H   := $(PROTO_C:.c=.h)
PROTO_O   := $(PROTO_C:.c=.o)
MSG_H     := $(BUILD)/proto/msg_descriptors.h $(BUILD)/proto/msg_requests.h

obj = $(patsubst %.c,$(BUILD)/obj/%.o,$(1))
# Every source in the rooms of a folder, two deep at most.
rooms = $(wildcard $(1)/*/*.c $(1)/*/*/*.c)
DAEMON_O  := $(call obj,$(wildcard common/http/*.c common/confine/*.c))
READDIR_O := $(call obj,common/kv/kv_readdir.c)
COMMON_O  := $(filter-out $(DAEMON_O) $(READDIR_O),$(call obj,$(call rooms,common)))
WEB_O     := $(call obj,$(wildcard master/cluster/web/*.c))
MASTER_O  := $(filter-out $(WEB_O),$(call obj,master/master.c master/master_end.c master/master_foreign.c \
             master/master_resign.c master/grow.c master/stamp.c $(call rooms,master)))
CS_O      := $(call obj,chunkserver/chunkserver.c $(call rooms,chunkserver))
CLIENT_O  := $(call obj,$(call rooms,client/lib))
GFSCTL_O  := $(call obj,$(wildcard client/gfsctl/*.c client/gfsctl/*/*.c))
MOUNT_O   := $(call obj,$(wildcard client/mount/*.c client/mount/kernel/*.c))
# The part of the mount that knows no FUSE, which the simulator and unit tests run too.
VFS_O     := $(filter-out $(MOUNT_O),$(call obj,$(call rooms,client/mount)))
CSI_O     := $(call obj,$(wildcard client/csi/*.c))
S3_O      := $(call obj,$(filter-out %/main.c,$(wildcard client/s3/*.c client/s3/*/*.c)))
BENCH_O   := $(call obj,$(wildcard bench/*.c))
LOAD_O    := $(call obj,$(wildcard bench/load/*.c))
CONNECT_O := $(call obj,$(wildcard bench/connect/*.c))
GROW_O    := $(call obj,$(wildcard bench/grow/*.c) $(addprefix bench/,bench.c bench_clients.c bench_report.c))

COMMON_A := $(BUILD)/lib/libcommon.a
MASTER_A := $(BUILD)/lib/libmaster.a
CS_A     := $(BUILD)/lib/libchunkserver.a
VFS_A    := $(BUILD)/lib/libvfs.a
S3_A     := $(BUILD)/lib/libs3.a
LIBGFS_A := $(BUILD)/lib/libgfs.a
LIBGFS_SO := $(BUILD)/lib/libgfs.so
# All that the shared library needs beside client/lib. `pip install` compiles and requires no more than
# this (python/gfs_compile.py).
LIBGFS_PKGS     := libevent_core libssl libcrypto libprotobuf-c libisal
LIBGFS_COMMON_O := $(filter $(addprefix $(BUILD)/obj/common/,auth/% base/% coding/% filter/% locks/% loop/% masters/% rpc/% \
                   enrolment/% pack/% rate/% objects/restrictions.o process/uuid.o),$(COMMON_O))
LIBGFS_COMMON_A := $(BUILD)/lib/libgfs-common.a
# More flags for the library alone. CI builds with -g1, which is quicker, and abi-check needs types.
$(CLIENT_O) $(LIBGFS_COMMON_O): CFLAGS += $(LIBGFS_OPT)

BIN   := $(BUILD)/bin
PROGS := $(BIN)/gfs-master $(BIN)/gfs-chunkserver $(BIN)/gfsctl $(BIN)/gfs-mount $(BIN)/gfs-s3 $(BIN)/gfs-csi \
         $(BIN)/gfs-bench
# The daemons again, always with the shared LevelDB: only its calls can be made to fail from outside.
SHARED := $(BUILD)/shared
SHARED_PROGS := $(SHARED)/gfs-master $(SHARED)/gfs-chunkserver

.PHONY: all
all: $(PROGS) $(SHARED_PROGS) $(BIN)/gfs-load $(BIN)/gfs-connect $(BIN)/gfs-grow \
     $(LIBGFS_A) $(LIBGFS_SO) $(BUILD)/lib/pkgconfig/gfs.pc

.DELETE_ON_ERROR:
.SECONDARY:

# ---- packages ----------------------------------------------------------------------------------
# A stamp a group; `make deps` asks for all of them again.
$(BUILD)/.deps-%: tools/deps.sh tools/packages.txt
	@mkdir -p $(@D)
	@tools/deps.sh $*
	@touch $@

$(BUILD)/.compiler: tools/compiler.sh | $(BUILD)/.deps-build
	@mkdir -p $(@D)
	@tools/compiler.sh $(CC)
	@touch $@

# Whatever includes raft.h waits for the check of its version.
$(BUILD)/.libraft: tools/libraft.sh | $(BUILD)/.deps-build
	@tools/libraft.sh
	@touch $@
$(call obj,$(wildcard master/cluster/raft/*.c tests/raft/*.c)): | $(BUILD)/.libraft

.PHONY: deps
deps:
	@tools/deps.sh build test lint

# ---- programs and libraries --------------------------------------------------------------------
vpath %.proto include/proto client/csi
$(BUILD)/proto/%.pb-c.c $(BUILD)/proto/%.pb-c.h &: %.proto | $(BUILD)/.deps-build $(BUILD)/.compiler
	@mkdir -p $(@D)
	$(call say,PROTO)
	$(Q)$(PROTOCC) --proto_path=$(<D) --c_out=$(BUILD)/proto $<

$(BUILD)/proto/%.pb-c.o: $(BUILD)/proto/%.pb-c.c Makefile
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) $(PKG_CFLAGS) -c -o $@ $<

$(BUILD)/proto/msg_descriptors.h: $(PROTOS)
$(MSG_H): $(BUILD)/proto/msg_%.h: tools/msg_tables.awk include/gfs_msg.tbl
	@mkdir -p $(@D)
	$(call say,GEN)
	$(Q)LC_ALL=C awk -v table=$* -v protos="$(basename $(notdir $(filter %.proto,$^)))" \
	    -f $< include/gfs_msg.tbl >$@

# Only version.c includes it, and it is rewritten only when its text changes.
VERSION_H := $(BUILD)/proto/build_version.h
VERSION_WORDS := BUILD_VERSION "$(VERSION)" BUILD_COMMIT "$(shell tools/commit.sh)"
ifneq ($(filter-out %define,$(strip $(file <$(VERSION_H)))),$(VERSION_WORDS))
.PHONY: $(VERSION_H)
endif
$(VERSION_H):
	@mkdir -p $(@D)
	$(Q)printf '#define %s "%s"\n' $(VERSION_WORDS) >$@
$(call obj,common/base/version.c): $(VERSION_H)

# Likewise the list of sources. When one is removed, every archive and program is made again.
SOURCES := $(sort $(filter-out client/examples/%,$(shell find $(wildcard common master chunkserver client bench \
           $(addprefix tests/,unit sim raft fuzz access soak)) -name '*.c')))
SOURCE_LIST := $(BUILD)/sources
ifneq ($(strip $(file <$(SOURCE_LIST))),$(SOURCES))
.PHONY: $(SOURCE_LIST)
endif
$(SOURCE_LIST):
	@mkdir -p $(@D)
	$(Q)echo $(SOURCES) >$@
$(call obj,common/base/version.c): $(SOURCE_LIST)
$(COMMON_A) $(MASTER_A) $(CS_A) $(VFS_A) $(S3_A) $(LIBGFS_COMMON_A) $(LIBGFS_A): $(SOURCE_LIST)

$(BUILD)/obj/%.o: %.c Makefile | $(PROTO_H) $(MSG_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) $(CPPFLAGS) $(CFLAGS) $(PKG_CFLAGS) -MMD -MP -c -o $@ $<

$(COMMON_A): $(COMMON_O) $(PROTO_O)
$(MASTER_A): $(MASTER_O)
$(CS_A): $(CS_O)
$(VFS_A): $(VFS_O)
$(S3_A): $(S3_O)
$(LIBGFS_COMMON_A): $(LIBGFS_COMMON_O) $(PROTO_O)
$(COMMON_A) $(MASTER_A) $(CS_A) $(VFS_A) $(S3_A) $(LIBGFS_COMMON_A):
	@mkdir -p $(@D)
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $(filter %.o,$^)

# The library a user links holds what it needs of common/ too; only GFS_API symbols are visible.
$(LIBGFS_A): $(CLIENT_O) $(COMMON_O) $(PROTO_O)
	@mkdir -p $(@D)
	@rm -f $@
	$(call say,AR)
	$(Q)$(AR) rcs $@ $(filter %.o,$^)

$(LIBGFS_SO).0: client/lib/libgfs.map $(CLIENT_O) $(LIBGFS_COMMON_A)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -shared -Wl,-soname,libgfs.so.0 -Wl,--no-undefined \
	    -Wl,--version-script=$< -o $@ $(filter-out $<,$^) -Wl,--as-needed \
	    $$(pkg-config --libs $(LIBGFS_PKGS)) -lpthread -lm
$(LIBGFS_SO): $(LIBGFS_SO).0
	$(Q)ln -sf $(<F) $@

# For make test-mixed: the master again, with the libraft of the other Debian release. These objects
# come first, so the linker leaves their namesakes in the archive.
MIXED := $(BUILD)/mixed
$(MIXED)/raft.h: tools/other_libraft.sh | $(BUILD)/.libraft
	$(Q)tools/other_libraft.sh $(MIXED)
$(BUILD)/obj/mixed/%.o: master/cluster/raft/%.c $(MIXED)/raft.h | $(PROTO_H)
	@mkdir -p $(@D)
	$(call say,CC)
	$(Q)$(CC) -I$(MIXED) $(CPPFLAGS) $(CFLAGS) $(PKG_CFLAGS) -MMD -MP -c -o $@ $<
$(MIXED)/gfs-master: RAFT_LIBS = $(MIXED)/libraft.a
$(MIXED)/gfs-master: $(patsubst master/cluster/raft/%.c,$(BUILD)/obj/mixed/%.o,$(wildcard master/cluster/raft/*.c))

$(BIN)/gfs-master $(SHARED)/gfs-master $(MIXED)/gfs-master: \
    $(call obj,$(addprefix master/,main.c check_config.c ends.c pages.c masters_seen.c \
    health_metrics.c probe.c)) $(WEB_O) \
    $(DAEMON_O) $(MASTER_A) $(COMMON_A)
$(BUILD)/obj/master/cluster/web/web.o: master/cluster/web/web.html
$(BUILD)/obj/client/s3/console/console.o: $(wildcard client/s3/console/static client/s3/console/static/*)
$(BIN)/gfs-chunkserver $(SHARED)/gfs-chunkserver: \
    $(call obj,chunkserver/main.c chunkserver/convert.c chunkserver/network.c chunkserver/pages.c) \
    $(DAEMON_O) $(CS_A) $(COMMON_A)
$(BIN)/gfs-master $(BIN)/gfs-chunkserver $(SHARED_PROGS) $(MIXED)/gfs-master: $(READDIR_O)
$(BIN)/gfsctl: $(GFSCTL_O) $(LIBGFS_A)
$(BIN)/gfs-mount: $(MOUNT_O) $(call obj,common/http/http.c) $(VFS_A) $(LIBGFS_A)
$(BIN)/gfs-s3: $(call obj,client/s3/main.c) $(DAEMON_O) $(S3_A) $(LIBGFS_A)
$(BIN)/gfs-csi: $(CSI_O) $(BUILD)/proto/csi.pb-c.o $(LIBGFS_A)
$(CSI_O): | $(BUILD)/proto/csi.pb-c.h
$(BIN)/gfs-bench: $(BENCH_O) $(CS_A) $(LIBGFS_A)
$(BIN)/gfs-load: $(LOAD_O) $(LIBGFS_A)
$(BIN)/gfs-connect: $(CONNECT_O) $(COMMON_A)
$(BIN)/gfs-grow: $(GROW_O) $(MASTER_A) $(CS_A) $(LIBGFS_A)
$(BIN)/gfs-master $(BIN)/gfs-chunkserver $(BIN)/gfs-bench $(BUILD)/tests/test_kv_io: \
    PROG_LIBS = $(LEVELDB_STATIC)
$(PROGS) $(SHARED_PROGS) $(MIXED)/gfs-master $(BIN)/gfs-load $(BIN)/gfs-connect $(BIN)/gfs-grow:
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $^ $(or $(PROG_LIBS),$(PKG_LIBS)) \
	    $(if $(filter %/gfs-master %/gfs-chunkserver,$@),$(DAEMON_LIBS)) \
	    $(if $(filter %/gfs-master,$@),$(RAFT_LIBS)) $(if $(filter %/gfsctl,$@),$(EDIT_LIBS)) \
	    $(if $(filter %/gfs-mount,$@),$(FUSE_LIBS)) $(if $(filter %/gfs-s3,$@),$(S3_LIBS)) \
	    $(if $(filter %/gfs-csi,$@),$(CSI_LIBS))

# Tests start gfsctl tens of thousands of times. The same objects start much sooner when OpenSSL
# needs no relocation. ISA-L has a gf_mul too. A later OpenSSL needs the compression libraries.
QUICK_CTL := $(if $(SANITIZE)$(COVERAGE),,$(BUILD)/quick/gfsctl)
$(BUILD)/quick/gfsctl: $(BIN)/gfsctl
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)objcopy --redefine-sym gf_mul=openssl_gf_mul $$($(CC) -print-file-name=libcrypto.a) $(@D)/crypto.a
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -no-pie -o $@ $(GFSCTL_O) $(LIBGFS_A) -Wl,--as-needed \
	    -l:libssl.a $(@D)/crypto.a $(filter-out -lssl -lcrypto,$(PKG_LIBS)) $(EDIT_LIBS) \
	    -l:libz.so.1 -l:libzstd.so.1

# For use from the build directory; `make install` writes one of its own.
pc = sed -e 's|@VERSION@|$(VERSION)|' -e 's|@LIBDIR@|$(1)|' -e 's|@INCLUDEDIR@|$(2)|' client/lib/gfs.pc.in
$(BUILD)/lib/pkgconfig/gfs.pc: client/lib/gfs.pc.in Makefile python/gfs/_version.py
	@mkdir -p $(@D)
	$(Q)$(call pc,$(abspath $(BUILD)/lib),$(abspath include)) >$@

# ---- tests -------------------------------------------------------------------------------------
UNIT_SRC  := $(wildcard tests/unit/test_*.c)
UNIT_BIN  := $(UNIT_SRC:tests/unit/%.c=$(BUILD)/tests/%)
FUZZ_SRC  := $(wildcard tests/fuzz/fuzz_*.c)
FUZZ_BIN  := $(FUZZ_SRC:tests/fuzz/%.c=$(BUILD)/fuzz/%)
REPLAY_BIN := $(FUZZ_SRC:tests/fuzz/%.c=$(BUILD)/replay/%)
ROLE_LIBS := $(MASTER_A) $(CS_A) $(VFS_A) $(LIBGFS_A)
# The gateway and the master have functions of the same names.
archives = $(filter-out $(if $(filter $(S3_A),$^),$(MASTER_A) $(CS_A)),$(filter %.a,$^))
# Two hundred programs are linked, which takes the default linker minutes.
# mold 1.10 is as quick, but has hung on one test, and linked another so that it did not start.
TEST_LINKER = $(if $(shell command -v ld.gold),-fuse-ld=gold)
link_roles = $(CC) $(CFLAGS) $(LDFLAGS) $(TEST_LINKER) $(1) -o $@ $(filter %.o,$^) \
             -Wl,--start-group $(archives) -Wl,--end-group $(or $(PROG_LIBS),$(PKG_LIBS)) \
             $(RAFT_LIBS) $(DAEMON_LIBS) $(if $(filter $(S3_A),$^),$(S3_LIBS)) $(2)

$(BUILD)/tests/%: $(BUILD)/obj/tests/unit/%.o $(ROLE_LIBS)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(call link_roles,,-lcmocka)
UNIT_O := $(call obj,$(UNIT_SRC))
$(UNIT_O): | $(BUILD)/.deps-test
# A test runs once, so compiling it with -O2 costs more time than it saves.
$(UNIT_O): private CFLAGS += $(if $(filter -O2,$(OPT)),-Og)
# So does inlining the checks of AddressSanitizer.
$(UNIT_O): private CFLAGS += $(if $(and $(findstring address,$(SANITIZE)),$(findstring gcc,$(CC))),\
                             --param asan-instrumentation-with-call-threshold=0)

# The checker of histories, for the simulator and the soak test.
HISTORY_O := $(call obj,$(wildcard tests/sim/history*.c))
CHAOS_O   := $(call obj,$(wildcard tests/soak/*.c))
$(BUILD)/tests/test_history: $(HISTORY_O)
$(BUILD)/tests/test_http $(BUILD)/tests/test_confine: $(DAEMON_O)
$(BUILD)/tests/check_history: $(call obj,tests/sim/check_history.c) $(HISTORY_O)
$(BUILD)/tests/chaos_client: $(CHAOS_O) $(HISTORY_O)
$(BUILD)/tests/check_history $(BUILD)/tests/chaos_client: $(LIBGFS_A)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -o $@ $(filter %.o,$^) $(filter %.a,$^) $(PKG_LIBS)

# The cores that decide about access, for tests/access/cores.py.
ACCESS_O := $(call obj,$(wildcard tests/access/*.c))
$(BUILD)/tests/access_driver: $(ACCESS_O) $(MASTER_A) $(COMMON_A)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(call link_roles)
# For tests/access/mutants.py.
.PHONY: print-ACCESS_LINK print-ACCESS_OBJECTS
print-ACCESS_LINK:
	@echo $(CC) $(CPPFLAGS) $(CFLAGS) $(PKG_CFLAGS) $(LDFLAGS)
print-ACCESS_OBJECTS:
	@echo $(ACCESS_O) $(MASTER_A) $(COMMON_A) $(PKG_LIBS) $(RAFT_LIBS)

# The simulator of a group of masters, see tests/raft/raft_sim.h: the core alone.
RAFT_SIM_O := $(call obj,$(wildcard tests/raft/raft_sim*.c))
RAFT_CORE_O := $(call obj,$(wildcard master/cluster/raft/raft_co*.c master/cluster/raft/raft_lib*.c) \
               master/cluster/raft/raft_wire.c) \
               $(BUILD)/proto/raft.pb-c.o $(call obj,common/base/err.c common/base/data/need.c)
raft_sim_link = $(CC) $(CFLAGS) $(LDFLAGS) -o $(1) $(2) $(PKG_LIBS) $(RAFT_LIBS)
$(BUILD)/tests/test_raft_sim: $(RAFT_SIM_O)
$(BUILD)/tests/raft_sim: $(call obj,tests/raft/main.c) $(RAFT_SIM_O) $(RAFT_CORE_O)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(call raft_sim_link,$@,$^)

# The simulator: the real roles over a machine of its own, see tests/sim/sim.h. What it replaces is
# left out; what the code asks of threads, clocks and the kernel is sent to it by the linker.
SIM_SRC   := $(wildcard tests/sim/sim_*.c tests/sim/work*.c \
             $(filter-out tests/sim/check_history.c,$(wildcard tests/sim/check*.c)))
SIM_O     := $(call obj,$(SIM_SRC)) $(HISTORY_O)
SIM_OUT   := $(filter-out common/rpc/rpc_table.c common/rpc/rpc_stats.c \
             common/rpc/rpc_trace.c,$(wildcard common/rpc/rpc_*.c)) common/kv/kv.c common/kv/kv_error.c \
             common/kv/kv_iter.c common/kv/kv_scan.c common/kv/kv_sealed.c common/loop/loop.c \
             common/kv/kv_reader.c common/kv/kv_io.c master/core/journal/epoch.c common/auth/auth_ca.c \
             chunkserver/store/log/segment_file.c
SIM_UNDER := $(filter-out $(call obj,$(SIM_OUT)),$(COMMON_O) $(MASTER_O) $(CS_O) $(CLIENT_O) $(VFS_O))
SIM_WRAP  := pthread_create pthread_join pthread_setname_np pthread_mutex_init \
             pthread_mutex_destroy pthread_mutex_lock pthread_mutex_unlock pthread_cond_init \
             pthread_mutex_trylock \
             pthread_cond_destroy pthread_cond_wait pthread_cond_timedwait pthread_cond_signal \
             pthread_cond_broadcast pthread_rwlock_init pthread_rwlock_destroy \
             pthread_rwlock_rdlock pthread_rwlock_wrlock pthread_rwlock_unlock \
             sem_init sem_destroy sem_wait sem_post nanosleep \
             clock_gettime time getrandom RAND_bytes log_event getifaddrs freeifaddrs addr_resolve \
             daemon_dir_stamp setpriority getpid open close read write fsync unlink access rename mkdir \
             opendir readdir closedir dirfd fstatat statvfs store_open kv_drop_provisional \
             kv_keep_intact_prefix ram_usable_bytes ns_yield_is_due ns_yield_run \
             repair_plan repair_plan_move repair_victim collect_add collect_unknown auth_sha256 \
             ns_chunk_encode ns_chunk_decode ns_chunk_fill ns_chunk_create_coded stripes_share stripe_decode \
             history_take history_has_many_leases service_delete_replica rollback_step rollback_record
$(BUILD)/tests/sim: $(SIM_O) $(SIM_UNDER) $(PROTO_O)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(call sim_link,$@,$^)

# Loaded before a daemon, it makes one of its calls fail: see tests/sweep/faulty.c.
FAULTY_SO := $(BUILD)/tests/faulty.so
$(FAULTY_SO): tests/sweep/faulty.c
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(CC) -D_GNU_SOURCE -std=gnu23 -O1 -g -Wall -Wextra -fPIC -shared -o $@ $<

# What tests/sim/mutants.py needs to make the same with one object in the place of another.
sim_link = $(CC) $(CFLAGS) $(LDFLAGS) $(SIM_WRAP:%=-Wl,--wrap=%) -o $(1) $(2) $(PKG_LIBS) \
           $(RAFT_LIBS)
.PHONY: print-SIM_COMPILE print-SIM_LINK print-SIM_OBJECTS print-RAFT_SIM_LINK print-RAFT_SIM_OBJECTS
print-RAFT_SIM_LINK:
	@echo $(call raft_sim_link,PROGRAM,OBJECTS)
print-RAFT_SIM_OBJECTS:
	@echo $(call obj,tests/raft/main.c) $(RAFT_SIM_O) $(RAFT_CORE_O)
print-SIM_COMPILE:
	@echo $(CC) $(CPPFLAGS) $(CFLAGS) $(PKG_CFLAGS)
print-SIM_LINK:
	@echo $(call sim_link,PROGRAM,OBJECTS)
print-SIM_OBJECTS:
	@echo $(SIM_O) $(SIM_UNDER) $(PROTO_O)

# The same targets with libFuzzer (CC=clang-22) or AFL++ (CC=afl-clang-fast), and with a main that replays the corpus.
$(BUILD)/fuzz/%: $(BUILD)/obj/tests/fuzz/%.o $(COMMON_A)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(call link_roles,-fsanitize=fuzzer)
$(BUILD)/replay/%: $(BUILD)/obj/tests/fuzz/%.o $(BUILD)/obj/tests/fuzz/replay_main.o $(COMMON_A)
	@mkdir -p $(@D)
	$(call say,LINK)
	$(Q)$(call link_roles)

$(filter $(addprefix $(BUILD)/,tests/test_s3_% fuzz/fuzz_s3_% replay/fuzz_s3_%),\
    $(UNIT_BIN) $(FUZZ_BIN) $(REPLAY_BIN)): $(S3_A) $(LIBGFS_A)

$(BUILD)/fuzz/fuzz_id_token $(BUILD)/replay/fuzz_id_token: $(MASTER_A)

.PHONY: headers unit fuzzers replayers e2e-programs other-programs tests objects
headers: $(PROTO_H) $(MSG_H) $(VERSION_H) $(BUILD)/proto/csi.pb-c.h
unit: $(UNIT_BIN)
fuzzers: $(FUZZ_BIN)
replayers: $(REPLAY_BIN)
e2e-programs: all $(QUICK_CTL) $(BUILD)/tests/access_driver
other-programs: $(addprefix $(BUILD)/tests/,sim raft_sim check_history chaos_client) $(FAULTY_SO)
tests: e2e-programs unit replayers
# Everything that a test can execute, compiled but not linked. make check compares it.
objects: $(PROTO_O) $(BUILD)/proto/csi.pb-c.o $(call obj,$(SOURCES))

submake = $(MAKE) --no-print-directory -j$(JOBS)
FUZZ_FLAGS = BUILD=$(BUILD)/fuzz CC=clang-22 SANITIZE=address,undefined,fuzzer-no-link OPT="-O1 -g1"
AFL_FLAGS = BUILD=$(BUILD)/afl CC=afl-clang-fast SANITIZE=address,undefined OPT="-O1 -g1"
FUZZ_SECONDS ?= 60
SEED ?= 1
SEEDS ?= 10000
SIM_ARGS ?=
ONLY    ?=
MUTANT_SEEDS ?= 2000
MINUTES ?= 5
MASTERS ?= 1

.PHONY: test-python-current fresh fuzz test-stalls fuzz-afl soak soak-mutants sweep sim sim-run sim-mutants \
        raft-sim access-run access-mutants test-long check coverage
# tools/suites.py says what each of these runs. The runner builds what its tests need.
SUITES := test test-unit test-e2e test-faults test-python test-load test-upgrade test-peers test-segments \
          test-insecure test-threads test-asan test-asan-segments test-tsan test-tsan-mount bench-limits \
          ci-sanitizers
RUN = BUILD=$(BUILD) JOBS=$(JOBS) $(PYTHON)
.PHONY: $(SUITES)
$(SUITES): $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(RUN) tools/run_tests.py $@ $(ONLY:%=--only %)
test-long:
	@BUILD=$(BUILD) .ci/run long
check: $(BUILD)/.deps-build $(BUILD)/.deps-test $(BUILD)/.deps-lint headers
	@$(RUN) tools/check.py $(BASE:%=--base %) $(CHECK_ARGS)
coverage: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(RUN) tools/record_coverage.py $(COVERAGE_ARGS)
# The newest fsspec, pyarrow, zarr, xarray and dask, from an environment that has them.
CURRENT_PYTHON ?= python3
test-python-current: $(BUILD)/.deps-build
	@$(submake) all
	@BUILD=$(BUILD) $(CURRENT_PYTHON) -B -m pytest -q -p no:cacheprovider tests/e2e/current_python.py \
	    $(patsubst %,tests/e2e/test_%.py,python_fsspec python_fsspec_files python_data mapreduce_dask)
.PHONY: test-kubernetes
test-kubernetes: $(BUILD)/.deps-build $(BUILD)/.deps-test $(BUILD)/.deps-kubernetes
	@$(submake) $(PROGS)
	@BUILD=$(BUILD) PYTHONPATH=tests/e2e $(PYTHON) -B tests/kubernetes/isolate.py \
	    $(PYTHON) -B -m pytest -vx -p no:cacheprovider tests/kubernetes
.PHONY: test-mixed
test-mixed: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) all $(MIXED)/gfs-master
	@BUILD=$(BUILD) $(PYTHON) -B -m pytest -q -p no:cacheprovider tests/e2e/mixed_libraft.py
# make test-faults has a tenth of the files.
FILES ?= 2000000
STALL_TESTS = $(BUILD)/tests/test_master_loop $(BUILD)/tests/test_master_loop_walks
test-stalls: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) $(STALL_TESTS)
	@code=0; for test in $(STALL_TESTS); do BENCHMARK=1 FILES=$(FILES) $$test || code=1; done; exit $$code
fresh:
	@BUILD=$(BUILD) tools/fresh.sh $(DEBIAN)
fuzz: $(BUILD)/.deps-build $(BUILD)/.deps-lint
	@$(submake) $(FUZZ_FLAGS) fuzzers
	@BUILD=$(BUILD)/fuzz $(PYTHON) tools/run_fuzz.py --seconds $(FUZZ_SECONDS) $(ONLY)
# The plug-ins of AFL++ are for an older Clang, so it uses the instrumentation of Clang itself.
fuzz-afl: $(BUILD)/.deps-build $(BUILD)/.deps-afl
	@AFL_QUIET=1 AFL_CC=clang-22 AFL_LLVM_INSTRUMENT=LLVMNATIVE $(submake) $(AFL_FLAGS) fuzzers
	@BUILD=$(BUILD)/afl $(PYTHON) tools/run_fuzz.py --afl --seconds $(FUZZ_SECONDS) $(ONLY)
sim: $(BUILD)/.deps-build
	@$(submake) $(BUILD)/tests/sim
	@$(BUILD)/tests/sim --seed $(SEED) --verbose $(SIM_ARGS)
sim-run: $(BUILD)/.deps-build
	@$(submake) $(BUILD)/tests/sim
	@$(BUILD)/tests/sim --seed $(SEED) --seeds $(SEEDS) --jobs $(JOBS) $(SIM_ARGS)
sim-mutants: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) $(BUILD)/tests/sim $(BUILD)/tests/raft_sim
	@BUILD=$(BUILD) $(PYTHON) tests/sim/mutants.py --seeds $(MUTANT_SEEDS)
raft-sim: $(BUILD)/.deps-build
	@$(submake) $(BUILD)/tests/raft_sim
	@$(BUILD)/tests/raft_sim --seed $(SEED) --seeds $(SEEDS)
access-run: $(BUILD)/.deps-build
	@$(submake) $(BUILD)/tests/access_driver
	@BUILD=$(BUILD) $(PYTHON) -B tests/access/cores.py --seed $(SEED) --seeds $(SEEDS) --jobs $(JOBS)
access-mutants: $(BUILD)/.deps-build
	@$(submake) $(BUILD)/tests/access_driver
	@BUILD=$(BUILD) $(PYTHON) -B tests/access/mutants.py
soak: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) all $(BUILD)/tests/check_history $(BUILD)/tests/chaos_client
	@BUILD=$(BUILD) $(PYTHON) tests/soak/soak.py --seed $(SEED) --minutes $(MINUTES) $(SOAK_ARGS) \
	    --results $(BUILD)/results-soak.json
soak-mutants: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@BUILD=$(BUILD) $(PYTHON) tests/soak/mutants.py $(SOAK_ARGS)

# ---- figures of a network of 100 Mbit/s (root) ---------------------------------------------------
.PHONY: figure3 bench-check bench-counts scale
FIGURE3_ARGS ?= --out docs/img
figure3: $(BUILD)/.deps-build
	@$(submake) all
	@BUILD=$(BUILD) $(PYTHON) bench/figure3 $(FIGURE3_ARGS)

bench-check: $(BUILD)/.deps-build $(BUILD)/.deps-bench
	@$(submake) all
	@BUILD=$(BUILD) $(PYTHON) bench/check $(BENCH_CHECK_ARGS)

bench-counts: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) all
	@BUILD=$(BUILD) $(PYTHON) -B bench/counts.py

$(BUILD)/lib/turns.so: $(call obj,bench/turns/turns.c)
	$(call say,LINK)
	$(Q)$(CC) $(CFLAGS) -shared -o $@ $<
scale: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) all
	@$(submake) $(BUILD)/lib/turns.so
	@BUILD=$(BUILD) $(PYTHON) -B bench/scale $(SCALE_ARGS)

sweep: $(BUILD)/.deps-build $(BUILD)/.deps-test
	@$(submake) all $(FAULTY_SO)
	@BUILD=$(BUILD) $(PYTHON) tests/sweep/sweep.py $(SWEEP_ARGS)

# ---- checks of the source ----------------------------------------------------------------------
.PHONY: lint format docs
# The build in which warnings are errors. CI sets it to nothing, because all its builds are such.
LINT_BUILD ?= $(BUILD)/lint
lint: $(BUILD)/.deps-build $(BUILD)/.deps-lint headers
	@$(if $(LINT_BUILD),$(submake) BUILD=$(LINT_BUILD) WERROR=-Werror tests)
	@BUILD=$(BUILD) $(PYTHON) tools/lint.py $(LINT_ARGS)
format: $(BUILD)/.deps-lint
	clang-format -i $$(git ls-files '*.c' '*.h')
docs: $(BUILD)/.deps-build $(BUILD)/.deps-lint
	@$(submake) all
	@BUILD=$(BUILD) $(PYTHON) tools/docs.py

# ---- the binary interface of libgfs -------------------------------------------------------------
# ABI describes the library of the last release, commit 24a59daf, linked with client/lib/libgfs.map: abidiff
# compares two functions only if their symbol versions agree. Functions may be added; any other
# change needs another soname. Without full debug information no type would be compared.
.PHONY: abi abi-check
ABI := client/lib/libgfs.abi
write_abi = abidw --headers-dir include --drop-private-types --exported-interfaces-only --no-show-locs \
            --no-corpus-path --no-comp-dir-path --out-file $(1) $(LIBGFS_SO).0 && \
            { grep -q "class-decl name='gfs_attr'" $(1) || \
              { echo "$@: $(LIBGFS_SO).0 has no type information; build it with OPT=-g" >&2; exit 1; }; }
abi: $(BUILD)/.deps-packages $(LIBGFS_SO).0
	$(Q)$(call write_abi,$(BUILD)/libgfs.abi)
	$(Q)cp $(BUILD)/libgfs.abi $(ABI)
abi-check: $(BUILD)/.deps-packages $(LIBGFS_SO).0
	$(Q)$(call write_abi,$(BUILD)/libgfs.abi)
	$(Q)abidiff --no-added-syms --suppressions client/lib/libgfs.abignore $(ABI) $(BUILD)/libgfs.abi

# Records a release for the tests of `make test`: its data, command lines, headers and programs.
.PHONY: kept-data
RELEASE ?= $(shell tail -n 1 tests/upgrade/releases)
kept-data: $(BUILD)/.deps-build
	@BUILD=$(BUILD) tools/before.sh $(RELEASE)
	@BUILD=$(abspath $(BUILD))/releases/$(RELEASE)/build $(PYTHON) -B tests/e2e/kept.py $(RELEASE)

# ---- running it --------------------------------------------------------------------------------
.PHONY: demo mapreduce-demo cluster cluster-stop
MASTERS ?= 1
demo: $(BUILD)/.deps-build
	@$(submake) all
	@BUILD=$(BUILD) MASTERS=$(MASTERS) tools/demo.sh
mapreduce-demo: $(BUILD)/.deps-build $(BUILD)/.deps-python
	@$(submake) all
	@BUILD=$(BUILD) $(PYTHON) -B tools/mapreduce_demo.py
cluster: $(BUILD)/.deps-build
	@$(submake) all
	@BUILD=$(BUILD) MASTERS=$(if $(filter file,$(origin MASTERS)),,$(MASTERS)) tools/cluster.sh start
cluster-stop:
	@BUILD=$(BUILD) tools/cluster.sh stop

# ---- installing --------------------------------------------------------------------------------
.PHONY: install uninstall packages packages-test image
DOCDIR = $(DESTDIR)$(PREFIX)/share/doc/gfs
install: all
	install -d $(DESTDIR)$(PREFIX)/bin $(DESTDIR)$(LIBDIR)/pkgconfig \
	    $(DESTDIR)$(PREFIX)/include/gfs $(DESTDIR)$(UNITDIR) $(DOCDIR)
	install -m 755 $(PROGS) $(DESTDIR)$(PREFIX)/bin
	install -d $(DESTDIR)$(SBINDIR)
	ln -sfr $(DESTDIR)$(PREFIX)/bin/gfs-mount $(DESTDIR)$(SBINDIR)/mount.gfs
	ln -sfr $(DESTDIR)$(PREFIX)/bin/gfs-mount $(DESTDIR)$(SBINDIR)/mount.fuse.gfs
	ln -sfr $(DESTDIR)$(PREFIX)/bin/gfs-mount $(DESTDIR)$(SBINDIR)/umount.fuse.gfs
	install -m 644 $(LIBGFS_A) $(DESTDIR)$(LIBDIR)
	install -m 755 $(LIBGFS_SO).0 $(DESTDIR)$(LIBDIR)
	ln -sf libgfs.so.0 $(DESTDIR)$(LIBDIR)/libgfs.so
	$(call pc,$(LIBDIR),$(PREFIX)/include/gfs) >$(DESTDIR)$(LIBDIR)/pkgconfig/gfs.pc
	chmod 644 $(DESTDIR)$(LIBDIR)/pkgconfig/gfs.pc
	install -m 644 include/gfs.h include/gfs_admin.h include/gfs_inode.h include/gfs_object.h \
	    include/gfs_coding.h include/gfs_upgrade.h include/gfs_tenant.h include/gfs_watch.h \
	    include/gfs_err.h include/gfs_err.tbl $(DESTDIR)$(PREFIX)/include/gfs
	install -D -m 644 deploy/gfsctl.bash \
	    $(DESTDIR)$(PREFIX)/share/bash-completion/completions/gfsctl
	install -D -m 644 deploy/gfsctl.zsh $(DESTDIR)$(PREFIX)/share/zsh/$(ZSH_DIR)/_gfsctl
	install -D -m 644 deploy/gfsctl.fish \
	    $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/gfsctl.fish
	install -m 644 deploy/*.conf deploy/prometheus/gfs.rules.yaml \
	    deploy/grafana/gfs.dashboard.json $(DOCDIR)
	tools/install_docs.sh "$(DOCDIR)" README.md CHANGELOG.md docs deploy/compose*.yaml deploy/kubernetes \
	    deploy/helm
	install -m 644 deploy/prometheus/gfs.rules.yaml "$(DOCDIR)/deploy/helm/gfs/files"
	install -D -m 644 deploy/plocate-updatedb.drop-in \
	    $(DESTDIR)$(UNITDIR)/plocate-updatedb.service.d/10-gfs.conf
	for unit in deploy/*.service deploy/*.target; do \
	    sed 's|@PREFIX@|$(PREFIX)|' $$unit > $(DESTDIR)$(UNITDIR)/$${unit##*/} || exit; \
	    chmod 644 $(DESTDIR)$(UNITDIR)/$${unit##*/} || exit; \
	done
	if command -v $(PYTHON) >/dev/null; then \
	    $(PYTHON) -B python/gfs_wheel.py install "$(DESTDIR)" "$(PREFIX)" "$(LIBDIR)" && \
	    BUILD=$(BUILD) $(PYTHON) -B tools/man.py "$(DESTDIR)$(PREFIX)/share/man"; \
	else \
	    echo "install: no $(PYTHON): the Python package is left out"; \
	fi
	if [ -z "$(DESTDIR)" ] && [ -w /etc/ld.so.cache ]; then PATH="$$PATH:/sbin" ldconfig; fi

# Removes what `make install` with the same variables writes, as a second one into an empty directory tells.
uninstall:
	rm -rf $(BUILD)/install/list
	@$(submake) install DESTDIR=$(abspath $(BUILD))/install/list >/dev/null
	tools/uninstall.sh $(BUILD)/install/list "$(DESTDIR)"
	rm -rf $(BUILD)/install/list

packages: $(BUILD)/.deps-build $(BUILD)/.deps-packages
	@BUILD=$(BUILD) tools/packages.sh
packages-test: image abi-check $(BUILD)/.deps-fresh $(BUILD)/.deps-test
	@$(submake) all
	@BUILD=$(BUILD) $(PYTHON) -B tools/manifests.py
	@BUILD=$(BUILD) tools/packages_test.sh
image: packages $(BUILD)/.deps-image
	@BUILD=$(BUILD) tools/image.sh

.PHONY: clean help
clean:
	rm -rf $(BUILD)

help:
	@echo "make               build into $(BUILD)/ (BUILD=DIR, SANITIZE=address, OPT=-O0, CC=clang-22, LEVELDB=shared)"
	@echo "make demo          store 256 MiB in three replicas, kill a chunkserver, read it back, watch it heal"
	@echo "make mapreduce-demo  the programs of the MapReduce paper on 200 MB of this machine's documentation"
	@echo "make cluster       gfsctl serve in the background; make cluster-stop ends it; MASTERS=3: a group of masters"
	@echo "make check         linters, and the tests that the changes since BASE=COMMIT can affect; CHECK_ARGS=--help"
	@echo "make coverage      record what new and changed tests use, for make check; COVERAGE_ARGS=--all (root)"
	@echo "make test          unit tests, 50 seeds of the simulator, end-to-end tests (test-unit, test-e2e: one of them)"
	@echo "make test-faults   the other tests, mostly of kills, partitions and damage"
	@echo "make test-long     campaigns too long for CI: fresh machine, sweep, fuzzing, upgrades, planted bugs (root)"
	@echo "make test-e2e      ONLY=\"tail records\": only tests/e2e/test_tail.py and test_records.py"
	@echo "make test-insecure the end-to-end tests without credentials; test-segments: on segments"
	@echo "make test-load     saturated links, floods of handshakes and the examples of the manual (root)"
	@echo "make test-threads  the end-to-end tests with NET_THREADS=3 network threads in every daemon"
	@echo "make test-python   pandas, dask and zarr on the cluster, MapReduce on workers, S3 clients; installs them"
	@echo "make test-python-current  the same with current releases of them: CURRENT_PYTHON=ENV/bin/python"
	@echo "make test-peers    sign-in with two real providers, and events beside MinIO's (npm, minio and mc on PATH)"
	@echo "make test-upgrade  builds the earlier releases; rolling upgrades from each, under load, in every order"
	@echo "make test-kubernetes  the Helm chart and the CSI driver with a real kubelet (root; Kubernetes and helm on PATH)"
	@echo "make test-mixed    a group of masters built with libraft 0.15 and with 0.22; downloads the other one"
	@echo "make test-stalls   nothing holds the master's loop for 20 ms, with FILES=2000000"
	@echo "make fresh         the README's commands in a minimal Debian, DEBIAN=12 or 13 (root; tools/fresh.sh --full: all tests)"
	@echo "make test-asan     unit and end-to-end tests under AddressSanitizer and UBSan; test-asan-segments: on segments"
	@echo "make test-tsan     the tests in which threads meet, under ThreadSanitizer"
	@echo "make test-tsan-mount  the mount's data tests, with only gfs-mount under ThreadSanitizer"
	@echo "make fuzz          every fuzz target, FUZZ_SECONDS=60 in all, ONLY=\"hello token\"; fuzz-afl: with AFL++"
	@echo "make sim           one seed of the simulator with its whole trace, SEED=1 SIM_ARGS=--help"
	@echo "make sim-run       many: SEEDS=10000 from SEED=1 on; what fails is shown with its trace"
	@echo "make sim-mutants   bugs planted in the code: each must be found within 2000 seeds, or by its unit test"
	@echo "make raft-sim      the simulator of the replicated log alone, SEEDS=10000 from SEED=1 on"
	@echo "make access-run    random histories of who may read what, against a model: SEEDS=10000 from SEED=1 on"
	@echo "make access-mutants  bugs planted in the rules of access: those histories must find each"
	@echo "make soak          users, an operator and faults on a whole cluster: SEED=1 MINUTES=5 SOAK_ARGS=--help (root)"
	@echo "make soak-mutants  bugs planted in the code: the soak test must find each (root)"
	@echo "make figure3       Figure 3 of the GFS paper: 33 hosts of 100 Mbit/s (root, 5 min)"
	@echo "make scale         real masters among played chunkservers and mounts; SCALE_ARGS=--help (root)"
	@echo "make bench-check   nothing is slower than it was, beside raw LevelDB and TCP (3 min)"
	@echo "make bench-counts  requests, context switches and system calls for small calls on a mount (root)"
	@echo "make bench-limits  the tests that measure a time, one at a time; needs an idle machine (root)"
	@echo "make sweep         every call that can fail made to fail, once and for good; SWEEP_ARGS=--help"
	@echo "make lint          format, static analysis, layering, sizes, the manual's links; make format: clang-format"
	@echo "make docs          write the parts of docs/ that programs print: options, commands, events, metrics"
	@echo "make install       PREFIX=/usr/local DESTDIR= LIBDIR= SBINDIR= UNITDIR=; make uninstall takes the same"
	@echo "make packages      Debian packages into $(BUILD)/packages; make packages-test tries them (root)"
	@echo "make abi-check     libgfs against the last release's binary interface; make abi: this is the release"
	@echo "make kept-data     record the data and interfaces of a new release in tests/upgrade"
	@echo "make image         a container image of the packages, for docker load: $(BUILD)/gfs-image.tar (root)"
	@echo "make deps          install missing Debian packages (as root or with sudo)"
	@echo "make clean         remove $(BUILD)/"

-include $(shell find $(BUILD)/obj -name '*.d' 2>/dev/null)
