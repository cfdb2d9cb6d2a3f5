apiVersion: v2
name: dlm
description: A distributed lock manager with leases, fencing tokens and automatic failover
type: application
version: 0.13.0
appVersion: "0.13.0"
kubeVersion: ">=1.27.0-0"
keywords: [lock, lease, leader-election, raft]
