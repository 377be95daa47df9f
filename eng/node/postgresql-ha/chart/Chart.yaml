apiVersion: v2
name: postgresql-ha
description: A stand-in for Bitnami's chart, which takes the values of deploy/rescue/postgresql-ha.values.yaml.
version: 0.0.0
