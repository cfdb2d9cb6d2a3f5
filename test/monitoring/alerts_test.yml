# Each test has a healthy cluster beside the faulty one, and lists every alert that fires.
rule_files: [../../deploy/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a cluster has no leader
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 0x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LocksHaveNoLeader", job="dlm", namespace="b"}', value: 1}

  - name: a leader cannot commit, and another one recovers at once
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x10}
      - {series: 'dlm_commit_stalled_seconds{job="dlm", namespace="a", instance="1"}', values: 0x4 6 0x4}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x10}
      - {series: 'dlm_commit_stalled_seconds{job="dlm", namespace="b", instance="1"}', values: 0+60x10}
      - {series: 'dlm_commit_stalled_seconds{job="dlm", namespace="b", instance="2"}', values: 0x10}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LocksCannotCommit", job="dlm", namespace="b"}', value: 1}

  - name: all servers of a cluster are down for hours
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x5 stale}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x5 stale}
      - {series: 'up{job="dlm", namespace="b", instance="1"}', values: 1x5 0x200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="LocksHaveNoLeader", job="dlm", namespace="b"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="LocksHaveNoLeader", job="dlm", namespace="b"}', value: 1}

  - name: the targets of a cluster vanish
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x5 stale}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x5 stale}
      - {series: 'up{job="other", instance="1"}', values: 0x200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="LocksHaveNoLeader", job="dlm", namespace="b"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples: []

  - name: nothing was ever scraped
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LocksHaveNoLeader"}', value: 1}

  - name: clusters differ only by job
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="x", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="x", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="y", instance="1"}', values: 0x200}
      - {series: 'dlm_build_info{job="y", instance="1"}', values: 1x200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LocksHaveNoLeader", job="y"}', value: 1}

  - name: two clusters share their labels
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="2"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="2"}', values: 1x200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LocksHaveSeveralLeaders", job="dlm", namespace="b"}', value: 1}

  - name: members are unhealthy
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_members{job="dlm", namespace="a", instance="1"}', values: 3x30}
      - {series: 'dlm_members{job="dlm", namespace="b", instance="1"}', values: 2x30}
      - {series: 'dlm_members_voting{job="dlm", namespace="a", instance="1"}', values: 3x30}
      - {series: 'dlm_members_voting{job="dlm", namespace="b", instance="1"}', values: 1x30}
      - {series: 'dlm_members_silent{job="dlm", namespace="a", instance="1"}', values: 0x30}
      - {series: 'dlm_members_silent{job="dlm", namespace="b", instance="1"}', values: 1x30}
      - {series: 'dlm_members_disputed{job="dlm", namespace="a", instance="1"}', values: 0x30}
      - {series: 'dlm_members_disputed{job="dlm", namespace="b", instance="1"}', values: 2x30}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LockServerIsSilent", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockServersCannotTakeOver", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockServersDiffer", job="dlm", namespace="b"}', value: 1}

  - name: a quota is not overload
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_answers_total{job="dlm", namespace="a", instance="1", reason="overloaded"}', values: 0+6000x30}
      - {series: 'dlm_answers_total{job="dlm", namespace="b", instance="1", reason="overloaded"}', values: 0+6600x30}
      - {series: 'dlm_quota_refusals_total{job="dlm", namespace="a", instance="1"}', values: 0+6000x30}
      - {series: 'dlm_quota_refusals_total{job="dlm", namespace="b", instance="1"}', values: 0+6000x30}
      - {series: 'dlm_token_refusals_total{job="dlm", namespace="a", instance="1"}', values: 0x30}
      - {series: 'dlm_token_refusals_total{job="dlm", namespace="b", instance="1"}', values: 0x30}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LockServerIsOverloaded", job="dlm", namespace="b"}', value: 1}

  - name: locks are lost
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_holds_lost_total{job="dlm", namespace="a", instance="1", reason="session_expired"}', values: 0+0.4x30}
      - {series: 'dlm_holds_lost_total{job="dlm", namespace="b", instance="1", reason="session_expired"}', values: 0+1.016x30}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LocksAreLost", job="dlm", namespace="b"}', value: 1}
    alert_rule_test:
      - alertname: LocksAreLost
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: dlm, namespace: b, severity: ticket}
            exp_annotations:
              summary: 10 locks were lost to session expiry in ten minutes
              description: Clients are crashing, or the network is stalling. 'dlm history --lost' names the holders.

  # Cluster a has a leader with waiting candidates, and a job whose rivals start a few seconds late.
  - name: a job hangs, and is killed two hours later
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_oldest_hold_seconds{job="dlm", namespace="a", instance="1", prefix="*"}', values: 900000+60x200}
      - {series: 'dlm_oldest_wait_seconds{job="dlm", namespace="a", instance="1", prefix="*"}', values: 900000+60x200}
      - {series: 'dlm_failed_tries_total{job="dlm", namespace="a", instance="1", prefix="*"}', values: 0+2x200}
      - {series: 'dlm_blocking_hold_seconds{job="dlm", namespace="a", instance="1", prefix="*"}', values: 3x200}
      - {series: 'dlm_blocking_hold_seconds{job="dlm", namespace="b", instance="1", prefix="*"}', values: 0x200}
      - {series: 'dlm_blocking_hold_seconds{job="dlm", namespace="b", instance="1", prefix="cron/"}', values: 0+60x120 0x80}
      - {series: 'dlm_blocking_hold_seconds{job="dlm", namespace="b", instance="2", prefix="cron/"}', values: 0x200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace, prefix) (ALERTS{alertstate="firing"})
        eval_time: 55m
        exp_samples: []
      - expr: group by (alertname, job, namespace, prefix) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="LockIsStuck", job="dlm", namespace="b", prefix="cron/"}', value: 1}
      - expr: group by (alertname, job, namespace, prefix) (ALERTS{alertstate="firing"})
        eval_time: 125m
        exp_samples: []

  - name: disks fail
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_disk_level{job="dlm", namespace="a", instance="1"}', values: 0x30}
      - {series: 'dlm_disk_level{job="dlm", namespace="b", instance="1"}', values: 1x30}
      - {series: 'dlm_disk_sync_seconds{job="dlm", namespace="a", instance="1"}', values: 0.01x30}
      - {series: 'dlm_disk_sync_seconds{job="dlm", namespace="b", instance="1"}', values: 20x30}
      - {series: 'dlm_disk_transfers_total{job="dlm", namespace="a", instance="1", reason="slow"}', values: 0x30}
      - {series: 'dlm_disk_transfers_total{job="dlm", namespace="b", instance="1", reason="slow"}', values: 0x10 1x20}
      - {series: 'dlm_file_blocks_repaired_total{job="dlm", namespace="a", instance="1"}', values: 0x30}
      - {series: 'dlm_file_blocks_repaired_total{job="dlm", namespace="b", instance="1"}', values: 0x10 1x20}
      - {series: 'dlm_file_repairs_failed_total{job="dlm", namespace="a", instance="1"}', values: 0x30}
      - {series: 'dlm_file_repairs_failed_total{job="dlm", namespace="b", instance="1"}', values: 0x30}
      - {series: 'dlm_log_write_seconds_bucket{job="dlm", namespace="a", instance="1", le="0.1"}', values: 0+60x30}
      - {series: 'dlm_log_write_seconds_bucket{job="dlm", namespace="b", instance="1", le="0.1"}', values: 0x30}
      - {series: 'dlm_log_write_seconds_bucket{job="dlm", namespace="a", instance="1", le="1.6"}', values: 0+60x30}
      - {series: 'dlm_log_write_seconds_bucket{job="dlm", namespace="b", instance="1", le="1.6"}', values: 0+60x30}
      - {series: 'dlm_log_write_seconds_bucket{job="dlm", namespace="a", instance="1", le="+Inf"}', values: 0+60x30}
      - {series: 'dlm_log_write_seconds_bucket{job="dlm", namespace="b", instance="1", le="+Inf"}', values: 0+60x30}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LockServerHasNoRoom", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockServerDiskIsStalled", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockLeaderLeftItsDisk", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockServerFoundCorruptFiles", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockServerHasASlowDisk", job="dlm", namespace="b"}', value: 1}

  - name: a certificate expires
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="1"}', values: 1x200}
      - {series: 'dlm_leading{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="1"}', values: 1x200}
      - {series: 'dlm_certificate_days_left{job="dlm", namespace="a", instance="1", of="server"}', values: 300x60}
      - {series: 'dlm_certificate_days_left{job="dlm", namespace="b", instance="1", of="server"}', values: 10x20 1x40}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LockServerCertificateExpiresSoon", job="dlm", namespace="b"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="LockServerCertificateExpiresSoon", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LockServerCertificateIsExpiring", job="dlm", namespace="b"}', value: 1}

  - name: access tokens expire
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", instance="1"}', values: 1x90}
      # 14 days and 30 minutes. Two members raise one alert.
      - {series: 'dlm_access_token_expiry_timestamp_seconds{job="dlm", instance="1", who="ci", token="aa"}', values: 1211400x90}
      - {series: 'dlm_access_token_expiry_timestamp_seconds{job="dlm", instance="2", who="ci", token="aa"}', values: 1211400x90}
      - {series: 'dlm_access_token_expiry_timestamp_seconds{job="dlm", instance="1", who="ci", token="bb"}', values: 7776000x90}
      # This token expires after a minute, and is revoked after half an hour.
      - {series: 'dlm_access_token_expiry_timestamp_seconds{job="dlm", instance="1", who="bob", token="cc"}', values: 60x30 stale}
    promql_expr_test:
      - expr: count by (alertname, token) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="LockAccessTokenExpiresSoon", token="cc"}', value: 1}
    alert_rule_test:
      - alertname: LockAccessTokenExpiresSoon
        eval_time: 45m
        exp_alerts:
          - exp_labels: {job: dlm, who: ci, token: aa, severity: ticket}
            exp_annotations:
              summary: The access token aa of ci is valid only until 1970-01-15 00:30:00 +0000 UTC
              description: After that, its client can take no new locks. Replace it, and then run 'dlm rights withdraw aa'.

  - name: an issuer is down for 40 minutes, and a member without its keys becomes the leader
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", instance="1"}', values: 1x25 0x35}
      - {series: 'dlm_leading{job="dlm", instance="2"}', values: 0x25 1x35}
      - {series: 'dlm_oidc_keys{job="dlm", instance="1", issuer="down"}', values: 2x60}
      - {series: 'dlm_oidc_keys{job="dlm", instance="2", issuer="down"}', values: 0x40 2x20}
      - {series: 'dlm_oidc_key_fetches_total{job="dlm", instance="2", issuer="down", result="error"}', values: 0+6x40 240x20}
      - {series: 'dlm_oidc_key_fetches_total{job="dlm", instance="2", issuer="down", result="ok"}', values: 0x40 1x20}
      - {series: 'dlm_oidc_keys{job="dlm", instance="2", issuer="flaky"}', values: 2x60}
      - {series: 'dlm_oidc_key_fetches_total{job="dlm", instance="2", issuer="flaky", result="error"}', values: 0+1x60}
      - {series: 'dlm_oidc_key_fetches_total{job="dlm", instance="2", issuer="flaky", result="ok"}', values: 0+0.2x60}
    promql_expr_test:
      - expr: count by (alertname, issuer) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: []
      - expr: count by (alertname, issuer) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LockServerCannotFetchKeys", issuer="down"}', value: 1}
      - expr: count by (alertname, issuer) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="LockServerCannotFetchKeys", issuer="down"}', value: 1}
          - {labels: '{alertname="LockLeaderHasNoKeys", issuer="down"}', value: 1}
      - expr: count by (alertname, issuer) (ALERTS{alertstate="firing"})
        eval_time: 42m
        exp_samples: []

  - name: leadership circles
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x60}
      # A rolling restart moves leadership five times, and a new member joins.
      - {series: 'dlm_term{job="dlm", namespace="a", instance="1"}', values: 70x10 71 71 72 72 73 73 74 74 75x40}
      - {series: 'dlm_term{job="dlm", namespace="a", instance="2"}', values: _x12 0 72 73 73 74 74 75x40}
      - {series: 'dlm_term{job="dlm", namespace="b", instance="1"}', values: 70x10 71+1x19 90x30}
      # One burst of elections.
      - {series: 'dlm_term{job="dlm", namespace="c", instance="1"}', values: 70x10 80 90 99x40}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 24m
        exp_samples:
          - {labels: '{alertname="LockLeaderKeepsChanging", job="dlm", namespace="b"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 36m
        exp_samples: []

  - name: a pool stays blocked through an election
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x60}
      # Blocked for 14 minutes, and then paused with waiters.
      - {series: 'dlm_pool_blocked{job="dlm", namespace="a", instance="1", pool="gpus"}', values: 1x14 0x40}
      - {series: 'dlm_pool_waiters{job="dlm", namespace="a", instance="1", pool="gpus"}', values: 3x60}
      - {series: 'dlm_pool_blocked{job="dlm", namespace="b", instance="1", pool="gpus"}', values: 1x7 stale}
      - {series: 'dlm_pool_blocked{job="dlm", namespace="b", instance="2", pool="gpus"}', values: _x9 1x20 0x20}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LockPoolIsBlocked", job="dlm", namespace="b"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 31m
        exp_samples: []

  - name: partitions stay without a healthy owner
    interval: 15s
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x400}
      # A rolling restart, whose moves every third scrape sees.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="restart", instance="1", fleet="orders"}', values: 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 1 0x1 0x40}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="restart", instance="1", fleet="orders"}', values: 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 0x40}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="restart", instance="1", fleet="orders"}', values: 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 8 0x1 0x40}
      # One crash. The dead worker is silent, and then its partitions move.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="crash", instance="1", fleet="orders"}', values: 0x3 1x2 0x80}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="crash", instance="1", fleet="orders"}', values: 0x3 8x2 0x80}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="crash", instance="1", fleet="orders"}', values: 0x5 8 0x80}
      # A crash loop, whose dead copies every fifth scrape sees.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="loop", instance="1", fleet="orders"}', values: 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 1 0x3 0x40}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="loop", instance="1", fleet="orders"}', values: 8 0x3 8 0x3 8 0x3 8 0x3 8 0x3 8 0x3 8 0x3 8 0x3 0x40}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="loop", instance="1", fleet="orders"}', values: 0x80}
      # One partition is unowned through an election.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="unowned", instance="1", fleet="orders"}', values: 1x11 stale}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="unowned", instance="1", fleet="orders"}', values: 1x11 stale}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="unowned", instance="1", fleet="orders"}', values: 1x11 stale}
      - {series: 'dlm_fleet_sick{job="dlm", namespace="unowned", instance="2", fleet="orders"}', values: _x15 1x25 0x40}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="unowned", instance="2", fleet="orders"}', values: _x15 1x25 0x40}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="unowned", instance="2", fleet="orders"}', values: _x15 1x25 0x40}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="LockFleetIsUnhealthy", job="dlm", namespace="loop"}', value: 1}
          - {labels: '{alertname="LockFleetIsUnhealthy", job="dlm", namespace="unowned"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="LockFleetIsUnhealthy", job="dlm", namespace="loop"}', value: 1}
          - {labels: '{alertname="LockFleetIsUnhealthy", job="dlm", namespace="unowned"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 13m
        exp_samples: []

  - name: a fleet stays sick after its partitions have moved
    interval: 15s
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x60}
      # A worker or a draining slot is hung.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="hung", instance="1", fleet="orders"}', values: 1x60}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="hung", instance="1", fleet="orders"}', values: 0x60}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="hung", instance="1", fleet="orders"}', values: 0x60}
      # A worker fails for 45 s, is unwell for four TTLs, and tries again.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="cycle", instance="1", fleet="orders"}', values: 1x10 0 1x10 0 1x10 0 1x10 0 1x10 0}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="cycle", instance="1", fleet="orders"}', values: 4x2 0x8 4x2 0x8 4x2 0x8 4x2 0x8 4x2 0x8}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="cycle", instance="1", fleet="orders"}', values: 0x60}
      # It does so only once.
      - {series: 'dlm_fleet_sick{job="dlm", namespace="once", instance="1", fleet="orders"}', values: 1x10 0x50}
      - {series: 'dlm_fleet_unhealthy_partitions{job="dlm", namespace="once", instance="1", fleet="orders"}', values: 4x2 0x58}
      - {series: 'dlm_fleet_unowned_partitions{job="dlm", namespace="once", instance="1", fleet="orders"}', values: 0x60}
    promql_expr_test:
      - expr: group by (namespace) (max_over_time(ALERTS{alertstate="firing"}[14m]))
        eval_time: 14m
        exp_samples:
          - {labels: '{namespace="hung"}', value: 1}
          - {labels: '{namespace="cycle"}', value: 1}
      - expr: group by (namespace) (max_over_time(ALERTS{alertstate="pending"}[8m]))
        eval_time: 14m
        exp_samples: []

  - name: a fleet loses all its workers
    interval: 15s
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x400}
      - {series: 'dlm_fleet_partitions{job="dlm", namespace="gone", instance="1", fleet="orders"}', values: 64x19 stale}
      - {series: 'dlm_fleets_omitted{job="dlm", namespace="gone", instance="1"}', values: 0x400}
      # The cluster has no leader for five minutes.
      - {series: 'dlm_fleet_partitions{job="dlm", namespace="failover", instance="1", fleet="orders"}', values: 64x19 stale}
      - {series: 'dlm_fleets_omitted{job="dlm", namespace="failover", instance="1"}', values: 0x19 stale}
      - {series: 'dlm_fleet_partitions{job="dlm", namespace="failover", instance="2", fleet="orders"}', values: _x40 64x360}
      - {series: 'dlm_fleets_omitted{job="dlm", namespace="failover", instance="2"}', values: _x40 0x360}
      # Its pool is removed.
      - {series: 'dlm_fleet_partitions{job="dlm", namespace="pool", instance="1", fleet="orders", pool="orders/partitions"}', values: 64x19 stale}
      - {series: 'dlm_fleets_omitted{job="dlm", namespace="pool", instance="1"}', values: 0x400}
      # Other fleets push it out of the metrics.
      - {series: 'dlm_fleet_partitions{job="dlm", namespace="many", instance="1", fleet="orders"}', values: 64x19 stale}
      - {series: 'dlm_fleets_omitted{job="dlm", namespace="many", instance="1"}', values: 0x19 1x380}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="LockFleetHasNoWorkers", job="dlm", namespace="gone"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="LockFleetHasNoWorkers", job="dlm", namespace="gone"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 64m
        exp_samples:
          - {labels: '{alertname="LockFleetHasNoWorkers", job="dlm", namespace="gone"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 66m
        exp_samples: []

  - name: neither a refused token nor a stall is overload
    interval: 1m
    input_series:
      - {series: 'dlm_leading{job="dlm", namespace="a", instance="1"}', values: 1x60}
      - {series: 'dlm_answers_total{job="dlm", namespace="a", instance="1", reason="overloaded"}', values: 0+900x30}
      - {series: 'dlm_quota_refusals_total{job="dlm", namespace="a", instance="1"}', values: 0+300x30}
      - {series: 'dlm_token_refusals_total{job="dlm", namespace="a", instance="1"}', values: 0+600x30}
      - {series: 'dlm_answers_total{job="dlm", namespace="b", instance="1", reason="overloaded"}', values: 0+1000x30}
      - {series: 'dlm_quota_refusals_total{job="dlm", namespace="b", instance="1"}', values: 0+300x30}
      - {series: 'dlm_token_refusals_total{job="dlm", namespace="b", instance="1"}', values: 0+600x30}
      - {series: 'dlm_answers_total{job="dlm", namespace="c", instance="1", reason="overloaded"}', values: 0+900x30}
      - {series: 'dlm_quota_refusals_total{job="dlm", namespace="c", instance="1"}', values: 0+0x30}
      - {series: 'dlm_token_refusals_total{job="dlm", namespace="c", instance="1"}', values: 0+0x30}
      - {series: 'dlm_commit_stalled_seconds{job="dlm", namespace="c", instance="1"}', values: 0+60x30}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="LockServerIsOverloaded", job="dlm", namespace="b"}', value: 1}
          - {labels: '{alertname="LocksCannotCommit", job="dlm", namespace="c"}', value: 1}

  - name: backups stop, and resume
    # The test begins at Unix time 0, and the second backup of b turns 26 hours old at 10m.
    interval: 1m
    input_series:
      - {series: 'dlm_build_info{job="dlm", namespace="a", instance="9"}', values: 1x30}
      - {series: 'dlm_build_info{job="dlm", namespace="b", instance="9"}', values: 1x30}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="a", instance="1"}', values: -3600 60x29}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="b", instance="1"}', values: -96600 -93000x18 1200}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 15m
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="b"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 20m
        exp_samples: []
