// SPDX-License-Identifier: Apache-2.0

package novakms

// This file lets a busy program open known wallets without a call (docs/developers/sdk.md, Signers).
//
// All users of a key share its versions and disables. One user's public key from a node therefore confirms the
// known keys of all others, for a moment.

import (
	"bytes"
	"strings"
	"sync"
	"time"
)

const (
	walletsMax    = 10_000
	confirmedMax  = 10 * time.Millisecond
	confirmingMax = 100 * time.Millisecond // The limit while another caller is asking a node.
)

// walletID is what a caller asks for: a user's child key, and a version or 0.
type walletID struct {
	name    string
	version uint32
}

func (id walletID) parent() walletID {
	id.name, _, _ = strings.Cut(id.name, "#")
	return id
}

type walletParent struct {
	sample      *PublicKey // Of any user.
	confirmedAt time.Time
	validFor    time.Duration
}

func (p *walletParent) matches(key *PublicKey) bool {
	return p != nil && p.sample.AppID == key.AppID && p.sample.Type == key.Type &&
		p.sample.Version == key.Version && p.sample.Generation == key.Generation
}

type knownWallet struct {
	parent *walletParent
	key    *PublicKey
}

// walletCache is safe for concurrent use. Its zero value is empty.
type walletCache struct {
	mutex   sync.Mutex
	parents map[walletID]*walletParent
	wallets map[walletID]knownWallet
}

// wallets returns the current connection's cache, or an empty cache if there is no connection.
func (c *channel) wallets() *walletCache {
	if conn := c.currentRoute().frames; conn != nil {
		return conn.wallets.Load()
	}
	return &walletCache{}
}

func (c *channel) forgetWallets() {
	if conn := c.currentRoute().frames; conn != nil {
		conn.wallets.Store(&walletCache{})
	}
}

// find returns nil if the caller must ask a node, and then call add or doubt.
func (c *walletCache) find(id walletID) *PublicKey {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	known, ok := c.wallets[id]
	if !ok || known.parent.validFor == 0 {
		return nil
	}
	// A test's clock may stand still, or go back.
	if age := time.Since(known.parent.confirmedAt); age > 0 && age < known.parent.validFor {
		return known.key
	}
	known.parent.validFor = confirmingMax
	return nil
}

func (c *walletCache) add(id walletID, key PublicKey) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.wallets == nil || len(c.wallets) > walletsMax {
		c.parents, c.wallets = map[walletID]*walletParent{}, map[walletID]knownWallet{}
	}
	parent, known := c.parents[id.parent()], c.wallets[id]
	if !parent.matches(&key) || known.parent == parent && !bytes.Equal(known.key.Raw, key.Raw) {
		if parent != nil {
			parent.validFor = 0 // Nothing confirms its wallets again.
		}
		parent = &walletParent{sample: &key}
		c.parents[id.parent()] = parent
	}
	parent.confirmedAt, parent.validFor = time.Now(), confirmedMax
	c.wallets[id] = knownWallet{parent, &key}
}

// doubt hides all wallets of this parent until a node returns one.
func (c *walletCache) doubt(id walletID) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if parent := c.parents[id.parent()]; parent != nil {
		parent.validFor = 0
	}
}
