# Image for a store on the node runtime. The build context holds only the runtime and the store's packages.
ARG BASE
FROM ${BASE}
LABEL splitbrain=image
# The official Python images have no bytecode for the standard library, so each node would compile it at every start.
RUN python3 -m compileall -qq -x '/(tests?|site-packages|idlelib|lib2to3)/' \
    "$(python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')" || true
COPY . /splitbrain
# Compiling here speeds up every node start, and fails the build early if the base has no usable Python.
RUN python3 -m compileall -q --invalidation-mode unchecked-hash /splitbrain \
 && mkdir -p /var/lib/splitbrain /var/log/splitbrain
ENV PYTHONPATH=/splitbrain PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1
WORKDIR /splitbrain
