"""Commits that change several objects together. Plain Kubernetes is the measure for the service."""
