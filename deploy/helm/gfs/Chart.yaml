apiVersion: v2
name: gfs
description: A replicated file store, with shared volumes for pods and an S3 gateway
version: 0.6.0
kubeVersion: ">=1.28.0-0"
