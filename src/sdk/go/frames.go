// SPDX-License-Identifier: Apache-2.0

package novakms

// This file encodes and decodes the frames of the agent's socket (docs/reference/protocol.md, sections 5 and 20).
// The headers of requests and of successful responses bypass the generated code, which would allocate.

import (
	"encoding/binary"
	"errors"
	"io"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "novakms/novakmsv1"
)

const (
	lengthBytes        = 4
	prefixBytes        = lengthBytes + 2 // The frame's length and the header's.
	headerBytesMax     = 512
	requestOverheadMax = 24 // What a request's frame has besides its message and the method's name.
	agentTimeoutMax    = 5 * time.Minute

	openingToken = "novakms1" // A ping with it selects frames however late it arrives.
	// The agent sends a silent client these SETTINGS, which decide nothing.
	invitationStart = "\x00\x00\x1e\x04\x00\x00\x00\x00\x00\xf0\x4b"
	invitationBytes = 39

	// The tags of frame.proto.
	requestTag  = 1<<3 | byte(protowire.BytesType)
	responseTag = 2<<3 | byte(protowire.BytesType)
	cancelTag   = 3<<3 | byte(protowire.BytesType)
	pingTag     = 4<<3 | byte(protowire.BytesType)
	callIDTag   = 1<<3 | byte(protowire.VarintType)
	tokenTag    = 1<<3 | byte(protowire.Fixed64Type)
	methodTag   = 2<<3 | byte(protowire.BytesType)
	timeoutTag  = 3<<3 | byte(protowire.VarintType)
)

var errBadLength = errors.New("a frame has an invalid length")

// beginFrame appends a frame's prefix and the start of its header. The header's fields must be shorter than
// 128 bytes, so that their length takes one byte.
func beginFrame(out []byte, kind byte) []byte { return append(out, 0, 0, 0, 0, 0, 0, kind, 0) }

// endFrame fills in the lengths of a frame whose payload starts at payloadAt.
func endFrame(frame []byte, payloadAt int) {
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthBytes))
	binary.BigEndian.PutUint16(frame[lengthBytes:], uint16(payloadAt-prefixBytes))
	frame[prefixBytes+1] = byte(payloadAt - prefixBytes - 2)
}

func pingFrame() []byte {
	frame := append(append(beginFrame(nil, pingTag), tokenTag), openingToken...)
	endFrame(frame, len(frame))
	return frame
}

func appendCancel(out []byte, id uint64) []byte {
	start := len(out)
	out = protowire.AppendVarint(append(beginFrame(out, cancelTag), callIDTag), id)
	endFrame(out[start:], len(out)-start)
	return out
}

// appendRequest appends nothing if it fails. proto.Size must have been called on the request.
func appendRequest(out []byte, id uint64, call *call, timeout time.Duration) ([]byte, error) {
	timeoutMs := (shorter(timeout, agentTimeoutMax) + time.Millisecond - 1) / time.Millisecond
	start := len(out)
	out = protowire.AppendVarint(append(beginFrame(out, requestTag), callIDTag), id)
	out = protowire.AppendString(append(out, methodTag), call.method[1:])
	out = protowire.AppendVarint(append(out, timeoutTag), uint64(timeoutMs))
	whole, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(out, call.request)
	if err != nil {
		return out[:start], err
	}
	endFrame(whole[start:], len(out)-start)
	return whole, nil
}

// frameSize returns the size of the whole frame that starts with these prefixBytes or more.
func frameSize(prefix []byte) (int, error) {
	length, headerLength := binary.BigEndian.Uint32(prefix), uint32(binary.BigEndian.Uint16(prefix[lengthBytes:]))
	if length > messageBytesMax || headerLength == 0 || headerLength > headerBytesMax || length < 2+headerLength {
		return 0, errBadLength
	}
	return lengthBytes + int(length), nil
}

// splitFrame borrows from a frame that frameSize has accepted.
func splitFrame(frame []byte) (header, payload []byte) {
	payloadAt := prefixBytes + int(binary.BigEndian.Uint16(frame[lengthBytes:]))
	return frame[prefixBytes:payloadAt], frame[payloadAt:]
}

// successID returns the call id of a header that is a response with no other field, and otherwise 0.
func successID(header []byte) uint64 {
	if len(header) > 3 && header[0] == responseTag && int(header[1]) == len(header)-2 && header[2] == callIDTag {
		if id, size := protowire.ConsumeVarint(header[3:]); size == len(header)-3 {
			return id
		}
	}
	return 0
}

// readHeader reads exactly one frame, after any invitation. It returns nil if the input ends or is not a frame,
// as HTTP/2 is not.
func readHeader(input io.Reader) *pb.FrameHeader {
	frame := make([]byte, prefixBytes+headerBytesMax)
	if _, err := io.ReadFull(input, frame[:prefixBytes]); err != nil {
		return nil
	}
	if string(frame[:prefixBytes]) == invitationStart[:prefixBytes] {
		_, err := io.ReadFull(input, frame[prefixBytes:invitationBytes])
		if err != nil || string(frame[:len(invitationStart)]) != invitationStart {
			return nil
		}
		if _, err := io.ReadFull(input, frame[:prefixBytes]); err != nil {
			return nil
		}
	}
	size, err := frameSize(frame)
	if err != nil || size > len(frame) {
		return nil
	}
	if _, err := io.ReadFull(input, frame[prefixBytes:size]); err != nil {
		return nil
	}
	encoded, _ := splitFrame(frame)
	header := &pb.FrameHeader{}
	if proto.Unmarshal(encoded, header) != nil {
		return nil
	}
	return header
}
