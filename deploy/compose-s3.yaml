# An S3 store for development, at http://127.0.0.1:7490. See docs/reference/serve.md.
#
#   make image && docker load -i build/gfs-image.tar
#   docker-compose -f deploy/compose-s3.yaml up -d

services:
  s3:
    image: gfs:latest
    command: [gfsctl, serve, --servers, "1", --s3, "0.0.0.0:7490", --insecure,
              --bucket, uploads, /var/lib/gfs/data]
    environment:
      GFS_S3_ACCESS_KEY: developer
      GFS_S3_SECRET_KEY: change-this-secret
    ports: ["127.0.0.1:7490:7490"]
    volumes: ["s3:/var/lib/gfs"]
volumes:
  s3:
