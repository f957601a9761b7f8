# Three nodes on one machine. docs/how-to/compose.md has the steps before the first start.
name: quinto

x-container: &container
  image: ${IMAGE:?name the image in .env}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *container
  restart: unless-stopped
  stop_grace_period: 45s
  tmpfs: [/tmp]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}
  configs: [{source: settings, target: /etc/quinto.ini}]
  secrets: [users, buckets]
  environment:
    KINTO_INI: /etc/quinto.ini
    KINTO_USERID_HMAC_SECRET_FILE: /run/secrets/users
    KINTO_DEFAULT_BUCKET_HMAC_SECRET_FILE: /run/secrets/buckets

services:
  n1:
    <<: *node
    hostname: n1
    command: >-
      start --name n1 --cluster n1:7888 --gossip n1:7988
      --cluster-tls-cert /certs/n1.pem --cluster-tls-key /certs/n1.key
    ports: ["127.0.0.1:8881:8888"]
    volumes: ["n1:/data", "certs:/certs:ro"]

  n2:
    <<: *node
    hostname: n2
    command: >-
      start --name n2 --cluster n2:7888 --gossip n2:7988
      --cluster-tls-cert /certs/n2.pem --cluster-tls-key /certs/n2.key
    ports: ["127.0.0.1:8882:8888"]
    volumes: ["n2:/data", "certs:/certs:ro"]

  n3:
    <<: *node
    hostname: n3
    command: >-
      start --name n3 --cluster n3:7888 --gossip n3:7988
      --cluster-tls-cert /certs/n3.pem --cluster-tls-key /certs/n3.key
    ports: ["127.0.0.1:8883:8888"]
    volumes: ["n3:/data", "certs:/certs:ro"]

  certs: # only for `docker compose run`
    <<: *container
    profiles: [tools]
    entrypoint: [quinto, certs]
    network_mode: none
    volumes: ["certs:/data"]

configs:
  settings:
    file: quinto.ini

secrets:
  users:
    file: secrets/users
  buckets:
    file: secrets/buckets

volumes:
  n1:
  n2:
  n3:
  certs:
