# The stand-in for SeaweedFS, which Debian does not package. base-images.sh supplies the program.
# The health check in deploy/compose/objects.yml uses the base's wget.

FROM waggle-stand-in
COPY weed /usr/bin/weed
# Tests never contact a cloud's metadata service.
ENV AWS_EC2_METADATA_DISABLED=true
VOLUME /data
WORKDIR /data
ENTRYPOINT ["weed"]
