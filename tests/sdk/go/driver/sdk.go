// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"novakms"
	pb "novakms/novakmsv1"
)

func sdk() func(context.Context, order) object {
	kms := must(novakms.New())
	named := &keys{kms: kms}
	groups := []func(context.Context, order) (object, error){
		(&connected{keys: named}).obey, (&compound{kms: kms}).obey, named.obey}
	return func(ctx context.Context, o order) object {
		if o.Method == "BecomeUser" {
			check(syscall.Setuid(o.UID))
			return object{"uid": o.UID}
		}
		for _, obey := range groups {
			if result, err := obey(ctx, o); err != nil {
				return failure(err.(*novakms.Error))
			} else if result != nil {
				return result
			}
		}
		answer, err := single(ctx, kms, o.request())
		if err != nil {
			return failure(err.(*novakms.Error))
		}
		return response(answer)
	}
}

func failure(e *novakms.Error) object {
	fields := object{"code": e.Code, "message": e.Message, "retryable": e.Retryable(), "mayMiss": e.MayMiss,
		"retryAfterMs": e.RetryAfter.Milliseconds(), "maybeExecuted": e.MaybeExecuted, "reason": e.Reason,
		"conditionFailed": errors.Is(e, novakms.ErrConditionFailed), "lockLost": errors.Is(e, novakms.ErrLockLost),
		"keyChanged": errors.Is(e, novakms.ErrKeyChanged)}
	if !e.Version.IsZero() {
		fields["version"] = json.RawMessage(must(protojson.Marshal(stamp(e.Version))))
	}
	return fields
}

func single(ctx context.Context, kms *novakms.Client, request proto.Message) (_ proto.Message, err error) {
	switch r := request.(type) {
	case *pb.DeriveRequest:
		if r.Generation != 0 {
			k, err := kms.DeriveKey(ctx, string(r.Path), deriveOptions(r))
			return &pb.DeriveResponse{Key: k.Key, Generation: k.Generation, NewestGeneration: k.NewestGeneration}, err
		}
		key, err := kms.Derive(ctx, string(r.Path), deriveOptions(r))
		return &pb.DeriveResponse{Key: key}, err
	case *pb.PutRequest:
		options := novakms.PutOptions{TTL: span(r.TtlMs), Durability: r.Durability, OnlyNew: r.OnlyNew}
		return &pb.PutResponse{}, kms.Put(ctx, string(r.Key), r.Value, &options)
	case *pb.GetRequest:
		read, err := kms.Read(ctx, string(r.Key), &novakms.ReadOptions{ProvenAbsence: r.ProvenAbsence})
		return &pb.GetResponse{Value: read.Value, ExpiresUnixMs: unixMs(read.Expires), MayMiss: read.MayMiss}, err
	case *pb.DeleteRequest:
		existed, err := kms.Delete(ctx, string(r.Key), &novakms.WriteOptions{Durability: r.Durability})
		return &pb.DeleteResponse{Existed: existed}, err
	case *pb.GetLatestRequest:
		v, err := kms.GetLatest(ctx, string(r.Key))
		return &pb.GetLatestResponse{
			Value: v.Value, Version: stamp(v.Version), ExpiresUnixMs: unixMs(v.Expires), MayMiss: v.MayMiss}, err
	case *pb.PutIfRequest:
		options := novakms.PutIfOptions{TTL: span(r.TtlMs), OrSame: r.OrSame}
		v, err := kms.PutIf(ctx, string(r.Key), r.Value, condition(r.Condition, r.Version), &options)
		return &pb.PutIfResponse{Version: stamp(v.Version), ExpiresUnixMs: unixMs(v.Expires), MayMiss: v.MayMiss}, err
	case *pb.DeleteIfRequest:
		existed, err := kms.DeleteIf(ctx, string(r.Key), condition(r.Condition, r.Version))
		return &pb.DeleteIfResponse{Existed: existed}, err
	case *pb.ListRequest:
		all := &pb.ListResponse{}
		kms.List(ctx, string(r.Prefix))(func(e novakms.Entry, failed error) bool {
			entry := &pb.ListEntry{Key: []byte(e.Key), ValueBytes: uint64(e.Size), ExpiresUnixMs: unixMs(e.Expires)}
			all.Entries, err = append(all.Entries, entry), failed
			return true
		})
		return all, err
	case *pb.GetUsageRequest:
		u, err := kms.Usage(ctx)
		return &pb.GetUsageResponse{UsedBytes: u.UsedBytes, QuotaBytes: u.QuotaBytes,
			KeysAndSecretsBytes: u.KeysAndSecretsBytes, ValueCount: u.ValueCount, TombstoneCount: u.TombstoneCount,
			MaxTombstones: u.MaxTombstones, TombstoneRetentionMs: uint64(u.TombstoneRetention.Milliseconds()),
			MaxValueBytes: u.MaxValueBytes, RateLimitPerMinute: u.RateLimitPerMinute}, err
	case *pb.WhoAmIRequest:
		me, err := kms.WhoAmI(ctx)
		if err != nil {
			return nil, err
		}
		return &pb.WhoAmIResponse{Wallet: must(hex.DecodeString(me.Wallet[2:])),
			AppId: me.AppID, VersionId: me.VersionID, InstanceId: me.InstanceID}, nil
	}
	return batch(ctx, kms, request)
}

func batch(ctx context.Context, kms *novakms.Client, request proto.Message) (proto.Message, error) {
	switch r := request.(type) {
	case *pb.BatchDeriveRequest:
		results, err := kms.BatchDerive(ctx, each(r.Items, func(r *pb.DeriveRequest) novakms.KeySpec {
			return novakms.KeySpec{Path: string(r.Path), DeriveOptions: *deriveOptions(r)}
		}))
		return &pb.BatchDeriveResponse{Items: each(results, func(r novakms.Result) *pb.BatchDeriveItem {
			return &pb.BatchDeriveItem{Key: r.Bytes, Status: itemStatus(r.Err)}
		})}, err
	case *pb.BatchGetRequest:
		results, err := kms.BatchGet(ctx, each(r.Keys, func(key []byte) string { return string(key) }))
		return &pb.BatchGetResponse{Items: each(results, func(r novakms.Result) *pb.BatchGetItem {
			return &pb.BatchGetItem{Value: r.Bytes, Status: itemStatus(r.Err)}
		})}, err
	case *pb.BatchPutRequest:
		results, err := kms.BatchPut(ctx, each(r.Entries, func(e *pb.BatchPutEntry) novakms.Item {
			return novakms.Item{Key: string(e.Key), Value: e.Value, TTL: span(e.TtlMs)}
		}), &novakms.WriteOptions{Durability: r.Durability})
		return &pb.BatchPutResponse{Items: each(results, func(err error) *pb.BatchPutItem {
			item := &pb.BatchPutItem{Status: itemStatus(err)}
			if err != nil && err.(*novakms.Error).MaybeExecuted {
				item.Stamp = &pb.Stamp{Hlc: 1}
			}
			return item
		})}, err
	}
	panic("no such method")
}

func each[A, B any](all []A, change func(A) B) (changed []B) {
	for _, one := range all {
		changed = append(changed, change(one))
	}
	return changed
}

func deriveOptions(r *pb.DeriveRequest) *novakms.DeriveOptions {
	return &novakms.DeriveOptions{Context: r.Context, Length: int(r.Length), KDF: r.Kdf, Generation: r.Generation}
}

func condition(kind pb.Condition, version *pb.Stamp) novakms.Condition {
	switch kind {
	case pb.Condition_CONDITION_ABSENT:
		return novakms.Absent
	case pb.Condition_CONDITION_VERSION:
		return novakms.Version{HLC: version.Hlc, Writer: *(*[16]byte)(version.Writer)}
	case pb.Condition_CONDITION_NONE:
		return novakms.Unconditional
	}
	return nil
}

func stamp(v novakms.Version) *pb.Stamp { return &pb.Stamp{Hlc: v.HLC, Writer: v.Writer[:]} }

func itemStatus(err error) *pb.ItemStatus {
	if err == nil {
		return nil
	}
	return &pb.ItemStatus{Code: uint32(err.(*novakms.Error).Code), Message: err.Error()}
}

func span(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

func unixMs(moment time.Time) uint64 {
	if moment.IsZero() {
		return 0
	}
	return uint64(moment.UnixMilli())
}
