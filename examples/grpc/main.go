// Command grpc works under a lock with nothing but gRPC and the generated stubs. It shows what a
// client in any language has to do. In Go, use the package client instead.
//
//	go -C examples run ./grpc dns:///127.0.0.1:50051
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: grpc dns:///HOST:PORT")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := withLock(ctx, os.Args[1], "reports", work); err != nil {
		log.Fatal(err)
	}
}

// work checks the lease before each step. A real step passes the token to the resource that it changes.
func work(token uint64, held func() bool) error {
	for step := range 3 {
		if !held() {
			return errors.New("the lease has expired")
		}
		fmt.Printf("step %d with token %d\n", step+1, token)
	}
	return nil
}

// withLock waits for a lock, and calls f while it renews the lease.
func withLock(ctx context.Context, target, lock string, f func(token uint64, held func() bool) error) error {
	// With these settings the channel leaves a frozen server, whose connections stay open.
	conn, err := grpc.NewClient(target,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))
	if err != nil {
		return err
	}
	defer conn.Close()

	s, err := openSession(ctx, dlmv1grpc.NewLocksClient(conn))
	if err != nil {
		return err
	}
	defer s.close() // it also cancels a waiting acquire, and releases the lock if that has not happened

	granted, err := s.call(ctx, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock}}})
	if err != nil {
		return err
	}
	if err := f(granted.GetToken(), s.isAlive); err != nil {
		return err
	}
	release := &dlmv1.Release{Lock: lock, Token: granted.GetToken()}
	_, err = s.call(ctx, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: release}})
	return err
}
