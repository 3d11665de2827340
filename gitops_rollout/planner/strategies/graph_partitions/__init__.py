"""An experiment: `strategy: InPlace` for a DynamoGraphDeployment, with a partition for each component.

`strategy` defines `GraphPartitions` as a variant of `InPlaceUpdate`, and `partitions` holds the differences.
"""
