# With backup.enabled, these rules replace LockBackupsHaveStopped of alerts.yml. They can assume that
# backups are due, so they need no long history. The chart fills in the age and the CronJob's labels.
- alert: LockBackupsHaveStopped
  # The last backup is known, and too old. A member that has restarted may have forgotten a newer one,
  # and a new CronJob has yet to run. The last part ends the alert for a cluster without servers.
  expr: |
    time() - max by (job, namespace) (max_over_time(dlm_last_backup_timestamp_seconds[15d])) > MAX_AGE
    unless
      time() - max by (job, namespace) (last_over_time(process_start_time_seconds[1h])) < MAX_AGE
    unless on (namespace)
      time() - last_over_time(kube_cronjob_created{CRONJOB}[1h]) < MAX_AGE
    and
      group by (job, namespace) (last_over_time(dlm_build_info[1h]))
  for: 5m
  labels: {severity: ticket}
  annotations:
    summary: "The lock cluster has had no successful backup for {{ $value | humanizeDuration }}"
    description: Check that the backup CronJob is not suspended, and read the logs of its Jobs.
- alert: LockBackupsHaveStopped
  # Otherwise Prometheus measures for how long no member reports a recent backup. Restarts of the
  # members do not reset that time.
  expr: |
    group by (job, namespace) (last_over_time(dlm_build_info[1h]))
    unless
      time() - max by (job, namespace) (dlm_last_backup_timestamp_seconds) <= MAX_AGE
    unless on (job, namespace)
      ALERTS{alertname="LockBackupsHaveStopped", alertstate="firing", last_backup=""}
  for: MAX_AGEs
  labels: {severity: ticket, last_backup: unknown}
  annotations:
    summary: No member of the lock cluster has reported a new backup within backupMaxAge
    description: Check that the backup CronJob is not suspended, and read the logs of its Jobs.
