"""Tests of revision identity and history: recording, rollback, promotion, import and recovery from damage."""
