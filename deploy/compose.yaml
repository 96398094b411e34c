# A cluster on one machine, to try it out: a master, three chunkservers and an S3 gateway.
#
#   make image && docker load -i build/gfs-image.tar
#   docker-compose -f deploy/compose.yaml up -d
#   docker-compose -f deploy/compose.yaml exec master gfsctl put /etc/passwd /passwd
#
# (docker compose, where Docker has it as a plugin.)
# The page about the cluster is at http://127.0.0.1:7480. Clients have to run in its network, which nobody else
# reaches: so it does without credentials (--insecure).
# S3 is at http://127.0.0.1:7490. For a key: docker-compose -f deploy/compose.yaml exec master gfsctl s3 key add NAME

x-chunkserver: &chunkserver
  image: gfs:latest
  restart: always
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  depends_on: [master]

services:
  master:
    image: gfs:latest
    command: [gfs-master, --data, /var/lib/gfs/data, --listen, "0.0.0.0:7400", --insecure,
              --http, "0.0.0.0:7480"]
    restart: always
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports: ["127.0.0.1:7480:7480"]
    volumes: ["master:/var/lib/gfs"]
    healthcheck:
      test: [CMD, gfsctl, --timeout, "5", ls, /]
      interval: 10s
  disk1:
    <<: *chunkserver
    command: &command
      - gfs-chunkserver
      - --data=/var/lib/gfs/data
      - --listen=0.0.0.0:7401
      - --insecure
      - --master=master:7400
      - --host=compose  # the containers have different addresses, but share one machine
    volumes: ["disk1:/var/lib/gfs"]
  disk2:
    <<: *chunkserver
    command: *command
    volumes: ["disk2:/var/lib/gfs"]
  disk3:
    <<: *chunkserver
    command: *command
    volumes: ["disk3:/var/lib/gfs"]
  s3:
    image: gfs:latest
    command: [gfs-s3, --master, "master:7400", --listen, "0.0.0.0:7490", --insecure]
    restart: always
    stop_grace_period: 30s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    depends_on: [master]
    ports: ["127.0.0.1:7490:7490"]

volumes:
  master:
  disk1:
  disk2:
  disk3:
