# Three members on one machine, for trials: docker compose -f raftexample/deploy/compose.yml up
# After the first start, and only then, run this in another terminal:
#   docker compose -f raftexample/deploy/compose.yml exec member1 \
#     /raftexample bootstrap --endpoints member1:12380,member2:12380,member3:12380
#
# --insecure is acceptable here: the network contains only the members, and only this machine can
# reach the ports for clients. With several machines, use TLS: see raftexample/docs/security.md.
name: raftexample

x-member: &member
  build:
    context: ../..
    dockerfile: raftexample/deploy/Dockerfile
  image: raftexample
  restart: on-failure
  stop_grace_period: 20s
  healthcheck:
    test: ["CMD", "/raftexample", "health", "--timeout", "4s"]
    interval: 10s
    timeout: 5s
    start_period: 10s

x-cluster: &cluster "1=http://member1:12379,2=http://member2:12379,3=http://member3:12379"

services:
  member1:
    <<: *member
    command: ["--id", "1", "--insecure", "--data", "/data", "--listen-client", ":12380", "--cluster", *cluster]
    ports: ["127.0.0.1:12380:12380"]
    volumes: ["member1:/data"]
  member2:
    <<: *member
    command: ["--id", "2", "--insecure", "--data", "/data", "--listen-client", ":12380", "--cluster", *cluster]
    ports: ["127.0.0.1:22380:12380"]
    volumes: ["member2:/data"]
  member3:
    <<: *member
    command: ["--id", "3", "--insecure", "--data", "/data", "--listen-client", ":12380", "--cluster", *cluster]
    ports: ["127.0.0.1:32380:12380"]
    volumes: ["member3:/data"]

volumes:
  member1:
  member2:
  member3:
