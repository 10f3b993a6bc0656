# The brokers' --object-store in objects.yml.
endpoint: http://seaweedfs:8333
bucket: waggle
prefix: tiered
accessKeyId: waggle-objects
secretAccessKey: ${OBJECT_STORE_SECRET}
