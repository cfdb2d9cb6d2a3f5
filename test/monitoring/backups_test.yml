# These tests span weeks, so they evaluate the rules rarely. Each namespace is one case.
rule_files: [../../deploy/alerts.yml]
evaluation_interval: 12h
tests:
  - name: daily backups stop
    interval: 12h
    input_series:
      - {series: 'dlm_build_info{job="dlm", namespace="restarted", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="elected", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="moved", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="continued", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="manual", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="clock", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="never", instance="9"}', values: 1x100}
      - {series: 'dlm_build_info{job="dlm", namespace="uninstalled", instance="9"}', values: 1x5}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="restarted", instance="1"}', values: _ _ 86400 _ 172800 _x32}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="elected", instance="1"}', values: _ _ 86400x34}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="elected", instance="2"}', values: _x4 172800x32}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="moved", instance="1"}', values: _ _ 86400 stale}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="moved", instance="2"}', values: _x3 _ 172800 stale}
      # Another leader sends the later backups.
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="continued", instance="1"}', values: _ 43200 86400x34}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="continued", instance="2"}', values: _x3 129600+43200x97}
      # The first backup is dated years ahead.
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="clock", instance="1"}', values: _ _ 9e8 9e8 172800 stale}
      # One backup, seen at two addresses, and then a restart.
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="manual", instance="1"}', values: _ _ 86400 stale}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="manual", instance="2"}', values: _x3 86400 _x33}
      - {series: 'dlm_last_backup_timestamp_seconds{job="dlm", namespace="uninstalled", instance="1"}', values: _ _ 86400 86400 172800 stale}
    promql_expr_test:
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 2d
        exp_samples: []
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 3d
        exp_samples:
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="manual"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 4d
        exp_samples: &stopped
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="restarted"}', value: 1}
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="elected"}', value: 1}
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="moved"}', value: 1}
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="manual"}', value: 1}
          - {labels: '{alertname="LockBackupsHaveStopped", job="dlm", namespace="clock"}', value: 1}
      - expr: group by (alertname, job, namespace) (ALERTS{alertstate="firing", severity="ticket"})
        eval_time: 50d
        exp_samples: *stopped
