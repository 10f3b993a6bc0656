# The Kafka protocol on every broker, behind one address. Kafka clients see a cluster of one node.
#
#   docker compose -f docker-compose.yml -f deploy/compose/kafka.yml up
#
# Clients on this machine connect to 127.0.0.1:9092. For clients in other containers, set KAFKA_ADVERTISE=kafka:9092.

services:
  broker:
    environment:
      WAGGLE_KAFKA_LISTEN: ":9092"
      WAGGLE_KAFKA_ADVERTISE: ${KAFKA_ADVERTISE:-127.0.0.1:9092}

  kafka:
    image: haproxy:3.0
    depends_on:
      broker:
        condition: service_healthy
    ports:
      # If you change the address or the port, set KAFKA_ADVERTISE to match.
      - ${PROXY_ADDRESS:-127.0.0.1}:${KAFKA_PORT:-9092}:9092
    volumes:
      - ./deploy/haproxy/kafka.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    restart: unless-stopped
