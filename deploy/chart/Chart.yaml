apiVersion: v2
name: gitops-rollout
description: Gated rollouts for LLM serving specs kept in Git
type: application
version: 0.7.0
appVersion: 0.7.0
