"""Choose the long tests that a run includes: CI's list, a shard, or the tests of changed packages."""
