# With backup.enabled, these rules replace LockBackupsHaveStopped of alerts.yml. They can assume that
# backups are due. The chart fills in the age and the CronJob's labels.
- alert: LockBackupsHaveStopped
  # The last backup is known, and too old. A new CronJob has yet to run.
  expr: |
    time() - job:dlm_last_backup_timestamp_seconds > MAX_AGE
    unless on (namespace)
      time() - last_over_time(kube_cronjob_created{CRONJOB}[1h]) < MAX_AGE
  for: 5m
  labels: {severity: ticket}
  annotations:
    summary: "The lock cluster has had no successful backup for {{ $value | humanizeDuration }}"
    description: Check that the backup CronJob is not suspended, and read the logs of its Jobs.
- alert: LockBackupsHaveStopped
  # Otherwise Prometheus measures for how long it has known no backup.
  expr: |
    group by (job, namespace) (last_over_time(dlm_build_info[1h]))
    unless
      job:dlm_last_backup_timestamp_seconds
  for: MAX_AGEs
  labels: {severity: ticket, last_backup: unknown}
  annotations:
    summary: No member of the lock cluster has reported a backup within backupMaxAge
    description: Check that the backup CronJob is not suspended, and read the logs of its Jobs.
