# Three members with TLS on one machine, for trials: docker compose -f raftexample/deploy/compose.yml up
# After the first start, and only then, run this in another terminal:
#   docker compose -f raftexample/deploy/compose.yml exec member1 \
#     /raftexample bootstrap --endpoints member1:12380,member2:12380,member3:12380
# Run put, get and status in the same way. Clients need a certificate. For one outside the containers,
# copy ca.pem, client-admin.pem and client-admin.key, as in: docker compose ... cp member1:/certs/ca.pem .
#
# All containers share the keys, also that of the CA. For production, see raftexample/docs/operating.md.
name: raftexample-tls

x-image: &image
  build:
    context: ../..
    dockerfile: raftexample/deploy/Dockerfile
  image: raftexample

x-member: &member
  <<: *image
  depends_on: {certs: {condition: service_completed_successfully}}
  environment: # for the health check, and other commands
    RAFTEXAMPLE_CA: /certs/ca.pem
    RAFTEXAMPLE_CERT: /certs/client-admin.pem
    RAFTEXAMPLE_KEY: /certs/client-admin.key
  restart: on-failure
  stop_grace_period: 20s
  healthcheck:
    test: ["CMD", "/raftexample", "health", "--timeout", "4s"]
    interval: 10s
    timeout: 5s
    start_period: 10s

x-cluster: &cluster "1=https://member1:12379,2=https://member2:12379,3=https://member3:12379"

services:
  # Creates a CA at the first start, and renews the certificates at each one.
  certs:
    <<: *image
    command: ["certs", "--dir", "/data", "--cluster", *cluster, "--client", "admin", "--days", "365"]
    volumes: ["certs:/data"]
  member1:
    <<: *member
    command: ["--id", "1", "--data", "/data", "--listen-client", ":12380", "--cluster", *cluster,
      "--peer-cert", "/certs/member-1.pem", "--peer-key", "/certs/member-1.key", "--peer-ca", "/certs/ca.pem",
      "--client-cert", "/certs/member-1.pem", "--client-key", "/certs/member-1.key", "--client-ca", "/certs/ca.pem"]
    ports: ["127.0.0.1:12380:12380"]
    volumes: ["member1:/data", "certs:/certs:ro"]
  member2:
    <<: *member
    command: ["--id", "2", "--data", "/data", "--listen-client", ":12380", "--cluster", *cluster,
      "--peer-cert", "/certs/member-2.pem", "--peer-key", "/certs/member-2.key", "--peer-ca", "/certs/ca.pem",
      "--client-cert", "/certs/member-2.pem", "--client-key", "/certs/member-2.key", "--client-ca", "/certs/ca.pem"]
    ports: ["127.0.0.1:22380:12380"]
    volumes: ["member2:/data", "certs:/certs:ro"]
  member3:
    <<: *member
    command: ["--id", "3", "--data", "/data", "--listen-client", ":12380", "--cluster", *cluster,
      "--peer-cert", "/certs/member-3.pem", "--peer-key", "/certs/member-3.key", "--peer-ca", "/certs/ca.pem",
      "--client-cert", "/certs/member-3.pem", "--client-key", "/certs/member-3.key", "--client-ca", "/certs/ca.pem"]
    ports: ["127.0.0.1:32380:12380"]
    volumes: ["member3:/data", "certs:/certs:ro"]

volumes:
  certs:
  member1:
  member2:
  member3:
