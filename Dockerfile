# docker build -t gitops-rollout:0.7.0 .
#
# The base image is pinned by digest. To update it, use the digest that this command prints:
#   docker buildx imagetools inspect python:3.14-slim-bookworm --format '{{.Manifest.Digest}}'
ARG PYTHON_IMAGE=python:3.14.8-slim-bookworm@sha256:48b13b003dda20b16f9442b8475aa05fe21bf6579a8c881db92ffb4d8fd20f83

FROM ${PYTHON_IMAGE} AS build
WORKDIR /src
# Install only wheels whose hashes are in the lock file. No dependency is built from source.
COPY .ci/image.lock .ci/image.lock
RUN python -m venv /opt/gitops-rollout \
    && /opt/gitops-rollout/bin/python -m pip install --no-cache-dir --no-compile --only-binary :all: \
        --require-hashes --requirement .ci/image.lock
COPY .ci/image-programs .ci/image-programs
RUN apt-get update \
    && apt-get install --yes --no-install-recommends curl unzip zstd \
    && sh .ci/image-programs /opt/gitops-rollout/bin
COPY pyproject.toml README.md LICENSE ./
COPY gitops_rollout gitops_rollout
RUN /opt/gitops-rollout/bin/python -m pip install --no-cache-dir --no-compile --no-index --no-deps \
        --no-build-isolation . \
    && /opt/gitops-rollout/bin/python -m pip uninstall --yes setuptools pip \
    && python -m compileall -q --invalidation-mode unchecked-hash /opt/gitops-rollout/lib

FROM ${PYTHON_IMAGE}
# Debian packages are not pinned, so a rebuild picks up their security fixes. ssh looks up the current user, so
# the user ID needs an entry in /etc/passwd. The base image has no bytecode, and the service cannot write any.
RUN apt-get update \
    && apt-get upgrade --yes \
    && apt-get install --yes --no-install-recommends ca-certificates git gpg gpg-agent openssh-client tini \
    && rm -rf /var/lib/apt/lists/* \
    && python -m compileall -q -x '/tests?/' "$(python -c 'import os; print(os.path.dirname(os.__file__))')" \
    && groupadd --gid 10001 gitops-rollout \
    && useradd --uid 10001 --gid 10001 --no-create-home --home-dir /var/cache/gitops-rollout \
        --shell /usr/sbin/nologin gitops-rollout
COPY --from=build /opt/gitops-rollout /opt/gitops-rollout
# The root file system may be read-only: only the cache and /tmp are written to.
ENV PATH=/opt/gitops-rollout/bin:/usr/local/bin:/usr/bin:/bin \
    HOME=/var/cache/gitops-rollout \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1
# Keep glibc from retaining each thread's peak memory. One arena is enough, because Python's threads rarely run at
# the same time. Large buffers go back to the kernel, and the padding keeps zlib's from doing so after each use.
ENV MALLOC_ARENA_MAX=1 \
    MALLOC_MMAP_THRESHOLD_=131072 \
    MALLOC_TOP_PAD_=1048576
WORKDIR /var/cache/gitops-rollout
USER 10001:10001
# Process 1 would ignore a SIGTERM until its imports are done.
ENTRYPOINT ["tini", "--", "gitops-rollout"]
CMD ["run", "--config", "/etc/gitops-rollout/gitops-rollout.yaml"]
