"""What a seed draws for its cluster, and the options that make the product's timers short."""

import random

# name: probability
OPTIONAL = {"coding": 0.7, "racks": 0.5, "encryption": 0.4, "async": 0.6, "cache": 0.5,
            "standby": 0.3, "upgrade": 0.2, "no_sync": 0, "group": 0.75, "replication": 0.4,
            "paced": 0.3, "upgrade_last": 0}
REPAIR_GRACE_S = 10
# With `upgrade` the cluster starts on 0.4.0, whose metadata format is older. With `upgrade_last`
# it starts on the last release instead.
OLDER_FORMAT_RELEASE = "7bab253e"


class Features:
    def __init__(self, seed, wanted, unwanted):
        source = random.Random(f"features {seed}")
        self.machines = source.randint(4, 6)  # and one more at times
        self.disks = source.choice([1, 1, 2])
        drawn = {name for name, share in OPTIONAL.items() if source.random() < share}
        self.names = (drawn | set(wanted)) - set(unwanted)
        if "upgrade_last" in self.names:
            self.names.discard("upgrade")
        self.masters = 3 if "group" in self.names else 1
        for name in OPTIONAL:
            setattr(self, name, name in self.names)

    def __str__(self):
        return ", ".join([f"{self.machines} machines with {self.disks} disks", *sorted(self.names)])

    def rack_of(self, index):
        return "abc"[index % 3] if self.racks else "default"

    def codes(self):
        """Each fits the machines, and survives two of them: one may rot while another is lost."""
        return ["none", "auto", "2+2", {4: "2+2", 5: "2+3", 6: "4+2"}[self.machines]]

    def backends(self):
        """The disks have no write cache, so direct writes to segments may last without a sync."""
        return ["leveldb", "leveldb" if self.no_sync else "segment"]

    def mount_options(self):
        """Of the second client. The first has the mount of `gfsctl join`."""
        early = "async" if self.upgrade else "writeback"  # which 0.4.0 lacks
        chosen = {"async": early, "cache": "cache_dir=CACHE,cache_size=16M"}
        return ",".join(option for name, option in chosen.items() if name in self.names)

    def master_options(self):
        newer = {} if self.upgrade else {"code_retry_leases": 2}
        if self.paced and not self.upgrade:  # as among thousands of mounts
            newer["session_renewals_per_s"] = 1
        return {"chunk_size": "1M", "heartbeat_ms": 300, "lease_ms": 4000, "lease_margin_ms": 500,
                "set_version_timeout_ms": 1500, "startup_wait_ms": 1500, "trash_s": 5,
                "repair_grace_s": REPAIR_GRACE_S, "collect_delay_s": 2, "collect_quarantine_s": 5,
                "anonymous_ttl_s": 60, "code_min_bytes": "4K", "credential_lifetime_s": 180,
                **newer}

    def server_options(self, rack, backend):
        return {"rack": rack or "default", "data_log": backend, "free_min": "8M",
                "write_buffer": "1M", "bulk_commit": "512K", "data_db_max_bytes": "16M",
                "report_interval_ms": 1000, "apply_timeout_ms": 3000, "gap_timeout_ms": 1000,
                "debug_no_sync": str(self.no_sync).lower()}
