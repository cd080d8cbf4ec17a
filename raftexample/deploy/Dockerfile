# From the root of the repository:
#   docker build -f raftexample/deploy/Dockerfile --build-arg REVISION=$(git rev-parse HEAD) .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
# .dockerignore excludes .git, so the build gets the revision as an argument.
ARG REVISION
RUN CGO_ENABLED=0 go build -trimpath -o /raftexample \
    -ldflags "-X github.com/raft/raft/raftexample/internal/version.revision=$REVISION" ./raftexample && mkdir /data

FROM scratch
COPY --from=build /raftexample /raftexample
COPY --from=build --chown=65532:65532 /data /data
USER 65532:65532
VOLUME /data
ENTRYPOINT ["/raftexample"]
