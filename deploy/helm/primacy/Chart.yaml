apiVersion: v2
name: primacy
description: Detects PostgreSQL clusters with more than one primary, and helps to repair them
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: '>=1.20.0-0'
keywords: [postgresql, monitoring, high-availability, split-brain]
