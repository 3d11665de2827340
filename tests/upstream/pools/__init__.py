"""Rollouts through InferencePools, with the real agentgateway and the real endpoint picker."""
