# Alerts for Prometheus: rule_files in prometheus.yml. See docs/guide/running.md.
groups:
  - name: gfs
    rules:
      - alert: GfsChunksLost
        expr: gfs_master_chunks_lost > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} chunks have no good replica on a server that is up"
          action: "start the chunkservers that are down; `gfsctl fsck` names the files"
      - alert: GfsReplicasDiffer
        expr: increase(gfs_master_replica_conflicts_total[1d]) > 0
        labels: {severity: critical}
        annotations:
          summary: "replicas of a chunk hold different data, and were not repaired"
          action: "`gfsctl events` names the chunks; run `gfsctl scrub --compare`"
      - alert: GfsMetadataOutdated
        expr: gfs_master_metadata_outdated > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "the master runs on an old copy of its directory: the cluster is read-only"
          action: "start it on the right directory, or `gfsctl rollback accept`"
      - alert: GfsMasterLooksEmpty
        expr: gfs_master_looks_empty > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is empty, and its chunkservers belong to another cluster"
          action: "stop it, mount its disk and start it again; keep the chunkservers' data"
      - alert: GfsForeignChunkservers
        expr: gfs_master_foreign_chunkservers > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunkservers of another cluster are refused"
          action: "`gfsctl servers` names them; correct their `--master`"
      - alert: GfsDeletionHeld
        expr: gfs_master_deletion_held > 0 or gfs_master_orphans_held > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "unused replicas are not being deleted"
          action: "`gfsctl rollback` says why"
      - alert: GfsNoMasterLeads
        # Each job is a cluster. One whose masters are all silent is remembered for a day.
        expr: >-
          count by (job) (last_over_time(gfs_master_leads[1d])) unless on (job) gfs_master_leads == 1
          or absent_over_time(gfs_master_leads[1d])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no master serves"
          action: "start the masters that are down: a majority of a group is needed"
      - alert: GfsMasterDown
        expr: max without(instance) (gfs_master_masters{state="down"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} masters of the group do not answer: it bears fewer losses now"
          action: "start them; `gfsctl masters` says which, and `gfsctl masters remove` gives one up"
      - alert: GfsJournalStuck
        expr: gfs_master_journal_waiting > 0 and increase(gfs_master_journal_commits_total[5m]) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "nothing that is changed becomes durable on {{ $labels.instance }}: changes do not end"
          action: "look at the disk of the master, and whether a majority of the masters answers"
      - alert: GfsNoRoom
        expr: sum without(state) (gfs_master_chunkservers{state=~"up|slow"}) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "no chunkserver takes data: nothing can be written"
          action: "`gfsctl servers` says why; add chunkservers, or `gfsctl trash purge`"
      - alert: GfsWritesFail
        expr: max without(instance) (gfs_master_health_findings{check="writes_fail"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "new files cannot be written"
          action: "`gfsctl status` says why; start or add chunkservers"
      - alert: GfsChunkserverFull
        expr: gfs_master_chunkservers{state="full"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunkservers are full and take no data"
          action: "add chunkservers, or `gfsctl trash purge`; chunks are then moved by themselves"
      - alert: GfsReplicasCorrupt
        expr: gfs_master_replicas{state="corrupt"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} replicas are corrupt, and are not repaired"
          action: "`gfsctl repair` says what is in the way"
      - alert: GfsChunksUnderReplicated
        expr: gfs_master_chunks_under_replicated > 0 and deriv(gfs_master_chunks_under_replicated[30m]) >= 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunks have too few replicas, and they do not become fewer"
          action: "`gfsctl repair` says what is in the way"
      - alert: GfsChunksUnsafe
        expr: gfs_master_chunks_unsafe > 0 and deriv(gfs_master_chunks_unsafe[30m]) >= 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunks survive fewer failures than their policies ask"
          action: "`gfsctl fsck` lists them, and `gfsctl why` says what is in the way"
      - alert: GfsMetadataNotWritable
        expr: gfs_master_journal_stalled_seconds > 30
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write metadata, so all changes wait"
          action: "`gfsctl df` says why; usually the master's disk is full"
      - alert: GfsConversionStalled
        expr: gfs_master_convert_left_chunks{reason=~"servers|space|upgrade|metadata|failing"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunks cannot be converted to their policy's code; reason: {{ $labels.reason }}"
          action: "`gfsctl repair` says what to do"
      - alert: GfsChunkserverDown
        expr: gfs_master_chunkservers{state="down"} > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} chunkservers are down"
          action: "start them, or `gfsctl forget SERVER` when they are gone for good"
      - alert: GfsGatewayDown
        expr: max without(instance) (gfs_master_daemons{role="gateway",state="down"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} S3 gateways are down"
          action: "`gfsctl status` names them; start them, or `gfsctl status clear`"
      - alert: GfsMountDown
        expr: max without(instance) (gfs_master_daemons{role="mount",state="down"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} mounts are down"
          action: "`gfsctl status` names them; mount again, or `gfsctl status clear`"
      - alert: GfsStandbyLate
        expr: max without(instance) (gfs_master_health_findings{check=~"standby_.*|two_primaries"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a standby does not follow its primary"
          action: "`gfsctl replication` shows the lag and its cause"
      - alert: GfsWebhookLate
        expr: max without(instance) (gfs_master_health_findings{check=~"webhook_.*"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "a webhook does not get its events"
          action: "`gfsctl webhook ls` shows the backlog and its cause"
      - alert: GfsBackupOld
        expr: max without(instance) (gfs_master_health_findings{check="backup_old"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the last backup is older than backup_max_age_s"
          action: "check the job that runs `gfsctl backup` or `gfsctl mirror --archive`"
      - alert: GfsUnhealthy
        expr: max without(instance) (gfs_master_health) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: "the cluster has not been healthy for two hours"
          action: "`gfsctl status` names each problem and the next command"
      - alert: GfsDiskFailing
        expr: gfs_chunkserver_disk_failed == 1 or gfs_chunkserver_disk_hangs == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} is failing"
          action: "replace it; its chunks are being copied elsewhere"
      - alert: GfsSpaceLow
        # The limit leaves out the rest of large disks, which new files cannot use.
        expr: >-
          max without (limit) (gfs_master_limit_used{limit="cluster_space"} / gfs_master_limit_max) > 0.8
          or gfs_master_used_bytes / gfs_master_capacity_bytes > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the usable disk space is used"
          action: "add chunkservers, or `gfsctl trash purge`"
      - alert: GfsXattrMemoryLow
        expr: gfs_master_xattr_bytes / gfs_master_xattr_limit_bytes > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the memory for extended attributes is used; S3 uploads need it"
          action: "`gfsctl set xattr_memory SIZE`; from 90 % on, the trash is deleted early"
      - alert: GfsLimitNear
        expr: gfs_master_limit_used{limit!~"xattr_memory|cluster_space"} / gfs_master_limit_max >= 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the limit {{ $labels.limit }} is used"
          action: "`limit_near` in `gfsctl events` says what to do"
      - alert: GfsLimitAlmostReached
        expr: gfs_master_limit_used{limit!~"quota_.*"} / gfs_master_limit_max >= 0.95
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the limit {{ $labels.limit }} is used: writes will fail"
          action: "`limit_near` in `gfsctl events` says what to do"
      - alert: GfsConnectionsNearLimit
        expr: (gfs_connections / gfs_connections_max or gfs_s3_connections / gfs_s3_connections_max) >= 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connections"
          action: "raise its `--conn-max` and its limit on open files"
      - alert: GfsS3RequestsFail
        expr: sum without(operation, status) (rate(gfs_s3_requests_total{status="5xx"}[5m])) / sum without(operation, status) (rate(gfs_s3_requests_total[5m])) > 0.05
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail"
          action: "the `s3_request` lines in the gateway's log name the cause"
      - alert: GfsCredentialEnds
        expr: (gfs_credential_end_time_seconds > 0 or gfs_s3_credential_end_time_seconds > 0 or gfs_mount_credential_end_time_seconds > 0) - time() < 30 * 86400 unless (gfs_credential_renews or gfs_s3_credential_renews or gfs_mount_credential_renews) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the credential of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          action: "`gfsctl ca renew FILE` there; if it was issued by hand, `gfsctl security renew`, and copy the new file there"
