# SeaweedFS as the object store of tiered queues. It keeps one copy of each object, so use it only to try them.
#
#   docker compose -f docker-compose.yml -f deploy/compose/objects.yml up
#
# SeaweedFS creates the bucket at the first upload. docs/operate/object-storage.md shows how to make a queue tiered.

services:
  seaweedfs:
    image: chrislusf/seaweedfs:4.18
    entrypoint: ["weed"]
    # Only the S3 API asks for credentials, so the other servers listen on loopback.
    command:
      - server
      - -dir=/data
      - -ip=127.0.0.1
      - -ip.bind=127.0.0.1
      - -master.telemetry=false
      - -master.volumeSizeLimitMB=256
      - -volume.max=400
      - -s3
      - -s3.ip.bind=0.0.0.0
      - -s3.port.iceberg=0
    environment:
      AWS_ACCESS_KEY_ID: waggle-objects
      AWS_SECRET_ACCESS_KEY: ${OBJECT_STORE_SECRET:-waggle-secret}
    volumes:
      - objects:/data
    stop_grace_period: 1m
    restart: unless-stopped
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:8333/healthz
      interval: 2s
      timeout: 3s
      retries: 60

  broker:
    depends_on:
      seaweedfs:
        condition: service_healthy
    environment:
      WAGGLE_OBJECT_STORE: /etc/waggle/object-store.yaml
      OBJECT_STORE_SECRET: ${OBJECT_STORE_SECRET:-waggle-secret}
    volumes:
      - ./deploy/compose/object-store.yaml:/etc/waggle/object-store.yaml:ro

volumes:
  objects:
