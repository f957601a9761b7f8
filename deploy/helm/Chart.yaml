apiVersion: v2
name: quinto
description: A replicated JSON store with Kinto's API
type: application
# make release sets both.
version: 0.0.0
appVersion: 0.0.0
# The image has no shell, so the pause before a stop needs Kubernetes' own sleep.
kubeVersion: ">=1.30.0-0"
