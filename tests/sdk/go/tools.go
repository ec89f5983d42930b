// SPDX-License-Identifier: Apache-2.0

//go:build tools

// Package tools keeps in go.mod the programs that src/sdk/setup builds. They share one version of
// gRPC with the SDK, so that it is compiled once. It also keeps a library that only the manual imports.
package tools

import (
	_ "github.com/fullstorydev/grpcurl/cmd/grpcurl"
	_ "github.com/golang-jwt/jwt/v5"
	_ "google.golang.org/grpc/cmd/protoc-gen-go-grpc"
	_ "google.golang.org/protobuf/cmd/protoc-gen-go"
)
