"""The API server's rules for the names of each kind. Most kinds, and all custom ones, take a DNS name."""

import re

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.workloads.validation.names import LABEL_LENGTH, dns_1123_error

PATH_SEGMENT = re.compile(r"(?!\.\.?$)[^/%\x00-\x1f\x7f-\x9f\u2028\u2029]+")
"""Any segment of a URL's path. Control characters are refused too, because names are printed."""
_RBAC = "rbac.authorization.k8s.io"
_PATH_SEGMENT_KINDS = {
    ("", "Event"),
    ("apiregistration.k8s.io", "APIService"),
    ("certificates.k8s.io", "CertificateSigningRequest"),
    ("certificates.k8s.io", "ClusterTrustBundle"),
    ("networking.k8s.io", "IPAddress"),
    ("policy", "PodDisruptionBudget"),
}
_LABEL_KINDS = {("", "Namespace"), ("", "Service"), ("apps", "StatefulSet")}
_MAX_LENGTHS = {("batch", "CronJob"): 52, ("batch", "Job"): LABEL_LENGTH}


def takes_path_segment(group: str, kind: str) -> bool:
    """Return whether a kind allows more than DNS names."""
    return group == _RBAC or (group, kind) in _PATH_SEGMENT_KINDS


def stricter_name_error(group: str, kind: str, manifest: Object) -> str:
    """Explain why a kind refuses a name although it is a DNS name; empty if it does not."""
    name = text(at(manifest, "metadata", "name"))
    if (group, kind) in _LABEL_KINDS:
        return dns_1123_error(name)
    longest = _MAX_LENGTHS.get((group, kind))
    # The name of a Job becomes a label of its pods, unless it brings its own selector.
    if longest and len(name) > longest and at(manifest, "spec", "manualSelector") is not True:
        return f"the name of a {kind} has at most {longest} characters; shorten it"
    return ""


def name_warning(group: str, kind: str, name: str) -> str:
    """Explain why only some clusters accept a name; empty if all do."""
    if (group, kind) == ("", "Service") and name[0].isdigit():
        return "a cluster without RelaxedServiceNameValidation refuses this name; start it with a letter"
    return ""
