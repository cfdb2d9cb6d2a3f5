# docker build -f deploy/Dockerfile -t dlm . && docker run -v dlm:/data -p 127.0.0.1:50051:50051 dlm
FROM golang:1.26 AS build
WORKDIR /src
COPY . .
RUN make build && mkdir -p /empty

FROM scratch
COPY --from=build /src/bin/server /src/bin/dlm /bin/
COPY --from=build --chown=65534:65534 /empty /data
USER 65534:65534
VOLUME /data
EXPOSE 50051
ENV DLM_SERVER_DATA=/data/dlm DLM_SERVER_LISTEN=0.0.0.0:50051
ENTRYPOINT ["/bin/server"]
# The health check reads DLM_SERVER_LISTEN, so change the address there and not with --listen.
# The long start period allows for crash recovery.
HEALTHCHECK --interval=5s --timeout=5s --start-period=10m CMD ["/bin/server", "health"]
