// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"strconv"

	"novakms"
)

// compound runs the orders that consist of several calls.
type compound struct {
	kms  *novakms.Client
	lock *novakms.Lock
}

// obey returns nil if the order is a single call.
func (c *compound) obey(ctx context.Context, o order) (result object, err error) {
	switch o.Method {
	case "Increment":
		return c.increment(ctx, o)
	case "Increments":
		return c.increments(ctx, o), nil
	case "Jwks":
		set, err := c.kms.JWKS(ctx, o.Name)
		if err != nil {
			return nil, err
		}
		return object{"jwks": set, "kid": must(c.kms.Signer(ctx, o.Name, novakms.Newest, nil)).KID()}, nil
	case "Thumbprints":
		return object{"jwks": must(c.kms.JWKS(ctx, o.Name)).WithThumbprints(),
			"kid": must(c.kms.GetPublicKey(ctx, o.Name, novakms.Newest)).Thumbprint()}, nil
	case "Hold":
		called := make(chan struct{})
		c.lock = must(c.kms.Acquire(ctx, o.Key, span(o.TTLMs),
			&novakms.LockOptions{MaxClockSkew: span(o.SkewMs), KeepAlive: true, OnLost: func() { close(called) }}))
		<-called
		<-c.lock.Lost()
	case "Acquire", "TryAcquire":
		acquire := c.kms.Acquire
		if o.Method == "TryAcquire" {
			acquire = c.kms.TryAcquire
		}
		c.lock, err = acquire(ctx, o.Key, span(o.TTLMs), &novakms.LockOptions{MaxClockSkew: span(o.SkewMs)})
		if e, ok := err.(*novakms.Error); ok && e.Is(novakms.ErrAlreadyExists) {
			return object{"busy": true}, nil
		}
	case "Renew":
		err = c.lock.Renew(ctx)
	case "Release":
		err = c.lock.Release(ctx)
	case "Lease":
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return object{"token": strconv.FormatUint(c.lock.Token(), 10), "remainingMs": c.lock.Remaining().Milliseconds()}, nil
}

func (c *compound) increments(ctx context.Context, o order) object {
	results, values, calls := make(chan object), make([]any, o.Count), 0
	for range values {
		go func() { results <- must(c.increment(ctx, o)) }()
	}
	for i := range values {
		result := <-results
		values[i], calls = result["value"], calls+result["calls"].(int)
	}
	return object{"values": values, "calls": calls}
}

func (c *compound) increment(ctx context.Context, o order) (object, error) {
	calls := 0
	stored, err := c.kms.Update(ctx, o.Key, func(current []byte, exists bool) ([]byte, error) {
		calls++
		if !exists {
			return []byte("1"), nil
		}
		return []byte(strconv.Itoa(must(strconv.Atoi(string(current))) + 1)), nil
	}, &novakms.UpdateOptions{TTL: span(o.TTLMs), Attempts: o.Attempts})
	return object{"value": string(stored.Value), "calls": calls}, err
}
