apiVersion: v2
name: rainstorm
description: A RainStorm cluster, or one continuous job
type: application
version: 2.0.0
appVersion: 2.0.0
kubeVersion: '>=1.25.0-0'
