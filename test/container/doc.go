// Package container tests the image and the Compose file without a container engine. Buildah builds
// the image. Each service then runs in a read-only copy of it, as the image's user, in a network
// namespace of its own. Run it with make test SUITE=deploy, as root.
package container
