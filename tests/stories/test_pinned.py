"""Short stories that once went against the operator's intent. `python -m tests.stories --play` traces one."""

import pytest

from tests.stories.player import play_story
from tests.stories.story import Story

pytestmark = pytest.mark.slow

STORIES = {
    "scaling_follows_a_repeated_rollback": """
        pipelines eu
        commit image=2
        finish
        rollback eu
        commit replicas=6, no pass
        rollback eu
        finish
    """,
    "rollback_to_stable_undoes_a_running_rollback": """
        pipelines eu
        commit image=2
        finish
        rollback eu
        rollback eu --now --to 2
        finish
    """,
    "rollback_repeats_an_aborted_rollback": """
        pipelines eu
        commit image=2
        finish
        commit flag=3, no pass
        rollback eu
        abort eu
        finish
        rollback eu
        finish
    """,
    "abort_holds_a_commit_that_was_queued_behind_it": """
        pipelines staging, eu after staging
        with gate=Automatic
        commit image=2
        finish staging
        commit flag=3
        abort eu
        finish
    """,
    "abort_holds_a_queued_commit_in_the_region_beside_it": """
        pipelines staging, eu after staging, us after staging
        commit image=2
        finish staging
        approve eu
        commit flag=3
        abort eu
        finish staging
        approve us
    """,
    "stamp_of_a_later_commit_does_not_lift_an_abort": """
        pipelines eu
        with gate=Automatic stamps=yes
        commit image=2
        abort eu
        commit flag=3
        wait
        finish
    """,
    "queued_commit_that_changes_one_of_two_values_stays_held": """
        pipelines prod
        commit image=2 flag=2
        finish
        commit image=3
        rollback prod --now
        finish
    """,
    "commit_after_an_abort_needs_a_merge_if_it_keeps_the_image": """
        pipelines prod
        with gate=Automatic
        commit image=2
        abort prod
        commit flag=3
        finish
    """,
    "lower_count_waits_for_the_revision_of_its_commit": """
        pipelines staging, prod after staging
        commit image=2 replicas=2 in prod
        approve staging
        abort staging
    """,
    "rollback_ignores_a_revision_without_pods": """
        pipelines prod
        commit image=2
        finish
        commit flag=3
        rollback prod --now
        finish
    """,
    "production_waits_for_a_tag_that_staging_has_not_run": """
        pipelines staging, prod after staging
        with tags=overlay
        commit image=2 in prod
        finish
    """,
    "gate_says_that_a_local_change_has_run_nowhere_else": """
        pipelines staging, prod after staging
        commit local=2 in prod
        finish
    """,
    "fix_from_before_a_rollback_needs_no_resume": """
        pipelines staging, prod after staging
        commit image=2
        finish
        commit image=3
        rollback prod --now
        finish prod
        finish
    """,
    "fix_does_not_undo_a_started_rollback": """
        pipelines prod
        with strategy=Routed newer=Replace
        commit image=2
        finish
        rollback prod --now
        approve prod
        commit image=3
        finish
    """,
    "fix_does_not_release_the_image_that_staging_rolls_back": """
        pipelines staging, prod after staging
        commit image=2
        finish staging
        rollback staging
        commit image=3
        approve prod
    """,
    "rollback_stops_a_candidate_that_has_a_commit_queued_behind_it": """
        pipelines prod
        commit image=2
        approve prod
        commit image=3
        rollback prod
    """,
    "rollback_can_be_given_again_after_its_abort": """
        pipelines prod
        with strategy=InPlace
        commit image=2
        finish
        rollback prod --now
        abort prod
        rollback prod
    """,
    "rollback_names_its_target_while_an_aborted_one_leaves": """
        pipelines prod
        commit image=2
        finish
        rollback prod --now
        abort prod
        rollback prod --to 1
    """,
    "rollback_after_a_retry_rejects_the_revision_again": """
        pipelines prod
        commit image=2
        finish
        rollback prod --now
        retry prod
        rollback prod --now
        finish
    """,
    "fix_from_before_a_second_rollback_needs_no_resume": """
        pipelines prod
        commit flag=2
        finish
        rollback prod
        commit image=3
        finish
        commit image=4
        rollback prod
        finish
    """,
    "repeated_rollback_names_its_target_while_that_loads": """
        pipelines staging, eu after staging
        with strategy=Recreate proof=Cluster
        commit flag=2
        commit image=4
        finish
        commit flag=6
        rollback eu --now
        rollback eu
    """,
    "rollback_names_a_target_that_the_source_asks_for_too": """
        pipelines prod
        commit image=2
        finish
        rollback prod --now
        abort prod
        revert
        rollback prod
        finish
    """,
    "rollback_to_an_older_rejected_revision_rejects_stable": """
        pipelines prod
        commit image=2
        finish
        rollback prod --now
        commit image=3
        finish
        rollback prod --to 2
        finish
        rollback prod --now
    """,
    "fix_follows_a_rollout_that_has_stopped_stable_and_failed_elsewhere": """
        pipelines staging, eu after staging, us after staging
        with strategy=Recreate check=external
        commit image=2
        finish staging
        approve eu
        approve us
        fail us
        end
    """,
    "fix_follows_a_rollout_that_has_drained_stable_and_was_aborted_elsewhere": """
        pipelines staging, eu after staging, us after staging
        commit image=2
        finish staging
        approve eu
        approve eu
        approve eu
        approve us
        abort us
        end
    """,
    "rollback_can_be_repeated_while_a_fix_is_offered_beside_it": """
        pipelines prod
        with strategy=Recreate proof=Cluster newer=Replace
        commit image=2
        finish
        commit image=3
        rollback prod --now, no pass
        rollback prod --now
    """,
    "image_stays_held_where_nobody_has_committed_it_again": """
        pipelines staging, eu after staging
        with tags=overlay
        commit image=2
        abort staging
        commit image=3 in staging
        revert
        finish
    """,
    "rolling_back_further_keeps_the_first_verdict": """
        pipelines prod
        commit image=2 flag=2
        finish
        commit image=3
        finish
        rollback prod
        rollback prod --to 1
        commit flag=4
        finish
    """,
    "aborted_revision_that_is_committed_again_needs_a_retry": """
        pipelines staging, eu after staging
        with gate=Automatic
        commit image=2
        abort staging
        commit image=3
        revert
        finish
        retry staging
        finish
    """,
    "new_region_does_not_start_on_a_tag_that_staging_has_skipped": """
        pipelines staging
        with tags=overlay
        commit image=2
        add eu after staging
        commit image=3 in staging
    """,
    "new_region_does_not_start_on_a_skipped_tag_with_an_earlier_base": """
        pipelines staging
        with tags=overlay
        commit flag=2
        commit image=3
        add eu after staging
        commit image=4 in staging
    """,
    "new_region_has_shared_a_tag_in_a_commit_that_no_pass_has_seen": """
        pipelines staging
        with tags=overlay
        commit image=2, no pass
        add eu after staging, no pass
        commit image=3 in eu
    """,
    "new_region_does_not_start_on_a_tag_of_its_own": """
        pipelines staging
        with tags=overlay
        commit image=2
        add eu after staging
        commit image=3 in eu
    """,
    "adding_a_region_is_no_fix_of_an_abort_beside_it": """
        pipelines staging, eu after staging
        commit image=3
        abort eu
        add new after staging
        finish
    """,
    "new_region_does_not_start_on_an_aborted_image": """
        pipelines staging, eu after staging
        commit image=2
        approve staging
        abort staging
        add us after staging
        finish us
    """,
    "cancelled_rollback_lets_a_fix_of_an_earlier_abort_go_on": """
        pipelines staging, eu after staging
        commit image=3
        finish
        commit flag=4
        abort eu
        commit image=6
        rollback eu --now
        rollback eu --to 3
        finish
    """,
    "repeated_rollback_does_not_hold_a_fix_that_came_between": """
        pipelines prod
        commit image=2
        finish
        commit image=3
        approve prod
        rollback prod --now
        finish
        rollback prod
        commit flag=4
        rollback prod --now --to 1
        finish
    """,
    "new_region_starts_on_the_newest_base_that_has_passed": """
        pipelines staging
        commit image=2
        finish
        commit image=3
        add eu after staging
        finish eu
    """,
    "new_region_starts_on_the_target_of_an_unfinished_rollback": """
        pipelines prod
        commit image=2
        finish
        commit local=3 in prod
        finish
        rollback prod
        add eu after prod
    """,
}


@pytest.mark.parametrize("name", STORIES)
def test_story_breaks_no_rule(name):
    assert play_story(Story.parse(f"{STORIES[name].strip()}\nend")) == {}


@pytest.mark.real
@pytest.mark.parametrize("tags", ["base", "overlay"])
@pytest.mark.parametrize("name", [name for name in STORIES if name.startswith("new_region")])
def test_region_is_added_with_real_kustomize(name, tags):
    story = Story.parse(f"{STORIES[name].strip()}\nend")
    assert play_story(story.with_setup(kustomize="real", tags=tags)) == {}
