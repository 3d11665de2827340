"""Tests of the DynamoGraphDeployment: validation, version conversion, revisions, update impact and
rendering.
"""
