# promtool test rules deploy/prometheus/gfs.rules.test.yaml
rule_files: [gfs.rules.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'gfs_credential_end_time_seconds{instance="m1"}', values: "3600x30"}
      - {series: 'gfs_credential_renews{instance="m1"}', values: "1x30"}
    alert_rule_test:
      - {eval_time: 20m, alertname: GfsCredentialEnds}
  - interval: 1m
    input_series:
      - {series: 'gfs_master_daemons{role="gateway",state="down"}', values: "0x150 2x150"}
      - {series: 'gfs_master_daemons{role="mount",state="down"}', values: "0x150 2x150"}
      - {series: 'gfs_master_health_findings{check="backup_old"}', values: "0x150 2x150"}
      - {series: 'gfs_master_health_findings{check="standby_late"}', values: "0x150 2x150"}
      - {series: 'gfs_master_health_findings{check="webhook_late"}', values: "0x150 2x150"}
      - {series: 'gfs_master_health', values: "0x150 2x150"}
    alert_rule_test:
      - {eval_time: 152m, alertname: GfsGatewayDown}
      - eval_time: 290m
        alertname: GfsGatewayDown
        exp_alerts:
          - exp_labels: {severity: warning, role: gateway, state: down}
            exp_annotations:
              summary: "2 S3 gateways are down"
              action: "`gfsctl status` names them; start them, or `gfsctl status clear`"
      - {eval_time: 152m, alertname: GfsMountDown}
      - eval_time: 290m
        alertname: GfsMountDown
        exp_alerts:
          - exp_labels: {severity: warning, role: mount, state: down}
            exp_annotations:
              summary: "2 mounts are down"
              action: "`gfsctl status` names them; mount again, or `gfsctl status clear`"
      - {eval_time: 152m, alertname: GfsStandbyLate}
      - eval_time: 290m
        alertname: GfsStandbyLate
        exp_alerts:
          - exp_labels: {severity: warning, check: standby_late}
            exp_annotations:
              summary: "a standby does not follow its primary"
              action: "`gfsctl replication` shows the lag and its cause"
      - {eval_time: 152m, alertname: GfsWebhookLate}
      - eval_time: 290m
        alertname: GfsWebhookLate
        exp_alerts:
          - exp_labels: {severity: warning, check: webhook_late}
            exp_annotations:
              summary: "a webhook does not get its events"
              action: "`gfsctl webhook ls` shows the backlog and its cause"
      - {eval_time: 152m, alertname: GfsBackupOld}
      - eval_time: 290m
        alertname: GfsBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, check: backup_old}
            exp_annotations:
              summary: "the last backup is older than backup_max_age_s"
              action: "check the job that runs `gfsctl backup` or `gfsctl mirror --archive`"
      - {eval_time: 152m, alertname: GfsUnhealthy}
      - eval_time: 290m
        alertname: GfsUnhealthy
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "the cluster has not been healthy for two hours"
              action: "`gfsctl status` names each problem and the next command"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_looks_empty{instance="m1"}', values: "0 1x20"}
      - {series: 'gfs_master_foreign_chunkservers{instance="m1"}', values: "0 3x20"}
    alert_rule_test:
      - {eval_time: 0m, alertname: GfsMasterLooksEmpty}
      - eval_time: 2m
        alertname: GfsMasterLooksEmpty
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1}
            exp_annotations:
              summary: "m1 is empty, and its chunkservers belong to another cluster"
              action: "stop it, mount its disk and start it again; keep the chunkservers' data"
      - eval_time: 18m
        alertname: GfsForeignChunkservers
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "3 chunkservers of another cluster are refused"
              action: "`gfsctl servers` names them; correct their `--master`"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_replica_conflicts_total{instance="m1"}', values: "0x10 1x10"}
    alert_rule_test:
      - {eval_time: 9m, alertname: GfsReplicasDiffer}
      - eval_time: 13m
        alertname: GfsReplicasDiffer
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1}
            exp_annotations:
              summary: "replicas of a chunk hold different data, and were not repaired"
              action: "`gfsctl events` names the chunks; run `gfsctl scrub --compare`"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_metadata_outdated{instance="m1"}', values: "0x10 1x60"}
      - {series: 'gfs_master_deletion_held{instance="m1"}', values: "1x5 0x4 1x60"}
    alert_rule_test:
      - {eval_time: 9m, alertname: GfsMetadataOutdated}
      - eval_time: 13m
        alertname: GfsMetadataOutdated
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1}
            exp_annotations:
              summary: "the master runs on an old copy of its directory: the cluster is read-only"
              action: "start it on the right directory, or `gfsctl rollback accept`"
      - {eval_time: 35m, alertname: GfsDeletionHeld}
      - eval_time: 45m
        alertname: GfsDeletionHeld
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "unused replicas are not being deleted"
              action: "`gfsctl rollback` says why"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_leads{instance="m1"}', values: "1x120"}
      - {series: 'gfs_master_chunks_lost{instance="m1"}', values: "0x10 2x110"}
      - {series: 'gfs_master_chunks_under_replicated{instance="m1"}', values: "0x10 50x110"}
      - {series: 'gfs_master_chunks_unsafe{instance="m1"}', values: "0x10 50x110"}
      - {series: 'gfs_master_chunkservers{instance="m1",state="down"}', values: "0x10 1x110"}
      - {series: 'gfs_master_used_bytes{instance="m1"}', values: "50x120"}
      - {series: 'gfs_master_capacity_bytes{instance="m1"}', values: "100x120"}
      - {series: 'gfs_master_convert_left_chunks{instance="m1",reason="space"}', values: "0x10 7x110"}
      - {series: 'gfs_master_convert_left_chunks{instance="m1",reason="hot"}', values: "9x120"}
    alert_rule_test:
      - {eval_time: 65m, alertname: GfsConversionStalled}
      - eval_time: 75m
        alertname: GfsConversionStalled
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1, reason: space}
            exp_annotations:
              summary: "7 chunks cannot be converted to their policy's code; reason: space"
              action: "`gfsctl repair` says what to do"
      - {eval_time: 9m, alertname: GfsChunksLost}
      - eval_time: 13m
        alertname: GfsChunksLost
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1}
            exp_annotations:
              summary: "2 chunks have no good replica on a server that is up"
              action: "start the chunkservers that are down; `gfsctl fsck` names the files"
      - {eval_time: 20m, alertname: GfsChunksUnderReplicated}
      - eval_time: 115m
        alertname: GfsChunksUnderReplicated
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "50 chunks have too few replicas, and they do not become fewer"
              action: "`gfsctl repair` says what is in the way"
      - eval_time: 115m
        alertname: GfsChunksUnsafe
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "50 chunks survive fewer failures than their policies ask"
              action: "`gfsctl fsck` lists them, and `gfsctl why` says what is in the way"
      - {eval_time: 20m, alertname: GfsChunkserverDown}
      - eval_time: 30m
        alertname: GfsChunkserverDown
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1, state: down}
            exp_annotations:
              summary: "1 chunkservers are down"
              action: "start them, or `gfsctl forget SERVER` when they are gone for good"
      - {eval_time: 60m, alertname: GfsNoMasterLeads}
      - {eval_time: 60m, alertname: GfsSpaceLow}
  - interval: 1m
    input_series:
      - {series: 'gfs_master_leads{instance="m1"}', values: "0x10"}
      - {series: 'gfs_chunkserver_disk_failed{instance="s1"}', values: "1x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: GfsNoMasterLeads
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "no master serves"
              action: "start the masters that are down: a majority of a group is needed"
      - eval_time: 5m
        alertname: GfsDiskFailing
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1}
            exp_annotations:
              summary: "the disk of s1 is failing"
              action: "replace it; its chunks are being copied elsewhere"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_masters{instance="m1",state="down"}', values: "0x10 1x50"}
      - {series: 'gfs_master_masters{instance="m2",state="down"}', values: "0x10 1x50"}
      - {series: 'gfs_master_chunkservers{instance="m1",state="up"}', values: "2x10 1x10 0x40"}
      - {series: 'gfs_master_chunkservers{instance="m1",state="slow"}', values: "0x60"}
      - {series: 'gfs_master_chunkservers{instance="m1",state="full"}', values: "0x10 1x10 2x40"}
      - {series: 'gfs_master_journal_waiting{instance="m1"}', values: "5x60"}
      - {series: 'gfs_master_journal_commits_total{instance="m1"}', values: "0+10x20 200x40"}
      - {series: 'gfs_master_replicas{instance="m1",state="corrupt"}', values: "3x90"}
    alert_rule_test:
      - {eval_time: 10m, alertname: GfsMasterDown}
      - eval_time: 20m
        alertname: GfsMasterDown
        exp_alerts:
          - exp_labels: {severity: warning, state: down}
            exp_annotations:
              summary: "1 masters of the group do not answer: it bears fewer losses now"
              action: "start them; `gfsctl masters` says which, and `gfsctl masters remove` gives one up"
      - {eval_time: 19m, alertname: GfsNoRoom}
      - eval_time: 30m
        alertname: GfsNoRoom
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1}
            exp_annotations:
              summary: "no chunkserver takes data: nothing can be written"
              action: "`gfsctl servers` says why; add chunkservers, or `gfsctl trash purge`"
      - eval_time: 40m
        alertname: GfsChunkserverFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1, state: full}
            exp_annotations:
              summary: "2 chunkservers are full and take no data"
              action: "add chunkservers, or `gfsctl trash purge`; chunks are then moved by themselves"
      - {eval_time: 20m, alertname: GfsJournalStuck}
      - eval_time: 40m
        alertname: GfsJournalStuck
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1}
            exp_annotations:
              summary: "nothing that is changed becomes durable on m1: changes do not end"
              action: "look at the disk of the master, and whether a majority of the masters answers"
      - {eval_time: 50m, alertname: GfsReplicasCorrupt}
      - eval_time: 70m
        alertname: GfsReplicasCorrupt
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1, state: corrupt}
            exp_annotations:
              summary: "3 replicas are corrupt, and are not repaired"
              action: "`gfsctl repair` says what is in the way"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_xattr_bytes{instance="m1"}', values: "10x10 90x60"}
      - {series: 'gfs_master_xattr_limit_bytes{instance="m1"}', values: "100x70"}
      - {series: 'gfs_s3_requests_total{instance="g1", operation="GetObject", status="2xx"}', values: "0+30x70"}
      - {series: 'gfs_s3_requests_total{instance="g1", operation="PutObject", status="5xx"}', values: "0x10 0+10x60"}
      - {series: 'gfs_credential_end_time_seconds{instance="g1"}', values: "0x70"}
      - {series: 'gfs_s3_credential_end_time_seconds{instance="g1"}', values: "4800x70"}
    alert_rule_test:
      - {eval_time: 20m, alertname: GfsXattrMemoryLow}
      - eval_time: 40m
        alertname: GfsXattrMemoryLow
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "90% of the memory for extended attributes is used; S3 uploads need it"
              action: "`gfsctl set xattr_memory SIZE`; from 90 % on, the trash is deleted early"
      - {eval_time: 20m, alertname: GfsS3RequestsFail}
      - eval_time: 40m
        alertname: GfsS3RequestsFail
        exp_alerts:
          - exp_labels: {severity: warning, instance: g1}
            exp_annotations:
              summary: "25% of the requests to g1 fail"
              action: "the `s3_request` lines in the gateway's log name the cause"
      - eval_time: 20m
        alertname: GfsCredentialEnds
        exp_alerts:
          - exp_labels: {severity: warning, instance: g1}
            exp_annotations:
              summary: "the credential of g1 ends in 1h 0m 0s"
              action: "`gfsctl ca renew FILE` there; if it was issued by hand, `gfsctl security renew`, and copy the new file there"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_limit_used{instance="m1", limit="owners"}', values: "79x20 80x20 96x20"}
      - {series: 'gfs_master_limit_max{instance="m1", limit="owners"}', values: "100x62"}
      - {series: 'gfs_master_limit_used{instance="m1", limit="quota_bytes"}', values: "0x62"}
      - {series: 'gfs_master_limit_max{instance="m1", limit="quota_bytes"}', values: "0x62"}
      - {series: 'gfs_connections{instance="m1"}', values: "9x20 90x41"}
      - {series: 'gfs_connections_max{instance="m1"}', values: "100x62"}
      - {series: 'gfs_s3_connections{instance="g1"}', values: "79x20 80x41"}
      - {series: 'gfs_s3_connections_max{instance="g1"}', values: "100x62"}
    alert_rule_test:
      - {eval_time: 20m, alertname: GfsLimitNear}
      - eval_time: 40m
        alertname: GfsLimitNear
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1, limit: owners}
            exp_annotations:
              summary: "80% of the limit owners is used"
              action: "`limit_near` in `gfsctl events` says what to do"
      - {eval_time: 40m, alertname: GfsLimitAlmostReached}
      - eval_time: 50m
        alertname: GfsLimitAlmostReached
        exp_alerts:
          - exp_labels: {severity: critical, instance: m1, limit: owners}
            exp_annotations:
              summary: "96% of the limit owners is used: writes will fail"
              action: "`limit_near` in `gfsctl events` says what to do"
      - {eval_time: 20m, alertname: GfsConnectionsNearLimit}
      - eval_time: 40m
        alertname: GfsConnectionsNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, instance: g1}
            exp_annotations:
              summary: "g1 uses 80% of its connections"
              action: "raise its `--conn-max` and its limit on open files"
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "m1 uses 90% of its connections"
              action: "raise its `--conn-max` and its limit on open files"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_used_bytes{instance="m1"}', values: "9x20"}
      - {series: 'gfs_master_capacity_bytes{instance="m1"}', values: "100x20"}
      - {series: 'gfs_master_limit_used{instance="m1",limit="cluster_space"}', values: "9x20"}
      - {series: 'gfs_master_limit_max{instance="m1",limit="cluster_space"}', values: "10x20"}
    alert_rule_test:
      - eval_time: 20m
        alertname: GfsSpaceLow
        exp_alerts:
          - exp_labels: {severity: warning, instance: m1}
            exp_annotations:
              summary: "90% of the usable disk space is used"
              action: "add chunkservers, or `gfsctl trash purge`"
  - interval: 1m
    input_series:
      - {series: 'gfs_master_leads{job="main",instance="m1"}', values: "1x30"}
      - {series: 'gfs_master_leads{job="main",instance="m2"}', values: "0x30"}
      - {series: 'gfs_master_leads{job="standby",instance="s1"}', values: "1x9 stale"}
      - {series: 'gfs_master_health_findings{job="main",check="writes_fail"}', values: "0x9 1x20"}
    alert_rule_test:
      - {eval_time: 9m, alertname: GfsNoMasterLeads}
      - eval_time: 30m
        alertname: GfsNoMasterLeads
        exp_alerts:
          - exp_labels: {severity: critical, job: standby}
            exp_annotations:
              summary: "no master serves"
              action: "start the masters that are down: a majority of a group is needed"
      - {eval_time: 9m, alertname: GfsWritesFail}
      - eval_time: 30m
        alertname: GfsWritesFail
        exp_alerts:
          - exp_labels: {severity: critical, job: main, check: writes_fail}
            exp_annotations:
              summary: "new files cannot be written"
              action: "`gfsctl status` says why; start or add chunkservers"
  - interval: 1m
    alert_rule_test:
      - eval_time: 5m
        alertname: GfsNoMasterLeads
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "no master serves"
              action: "start the masters that are down: a majority of a group is needed"
