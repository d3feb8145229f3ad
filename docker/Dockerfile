# The image: the binary, a shell with the usual small programs, CA certificates, and Kafka's paths. `docker/build` makes
# the archive of these files and builds the image; there is no base to pull.
FROM scratch
ADD rootfs.tar /
# The start is root's, and the broker runs as the owner of its data: any volume works. See docs/guides/containers.md.
VOLUME /var/lib/weir
WORKDIR /var/lib/weir
# Everything that a user sets wins over this file. The variable also turns on the variables of Kafka's images.
ENV WEIR_IMAGE_DEFAULTS=/usr/share/weir/image.properties
# Clients, controllers, schemas and records over HTTP, metrics and health.
EXPOSE 9092 9093 9080 9644
STOPSIGNAL SIGTERM
# Where nothing listens on that port, another `http.listener` is set, and the broker is asked.
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s CMD wget -q -O /dev/null http://127.0.0.1:9644/health/ready || { ! nc -z 127.0.0.1 9644 && weir cluster describe; }
ENTRYPOINT ["/usr/bin/weir-entrypoint"]
CMD ["serve"]
