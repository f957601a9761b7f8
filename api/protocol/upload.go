package protocol

import (
	"google.golang.org/protobuf/encoding/protowire"

	"quinto/api/wire"
	"quinto/fsm"
)

// Upload is the form of a POST to the attachment of a record, after a node has stored its file.
type Upload struct {
	File     string // its name in the store
	Hash     string // SHA-256, in hex
	Size     int64  // bytes
	Filename string // as the client calls it, without folders
	Type     string // media type of its part, without parameters; "": it had none
	// Data and Permissions are the texts of these parts, not yet checked. nil: there was no such part.
	Data, Permissions []byte
}

const (
	uploadFieldFile        protowire.Number = 1
	uploadFieldHash        protowire.Number = 2
	uploadFieldSize        protowire.Number = 3
	uploadFieldFilename    protowire.Number = 4
	uploadFieldType        protowire.Number = 5
	uploadFieldData        protowire.Number = 6
	uploadFieldPermissions protowire.Number = 7
)

// Encode returns the form in which u travels between nodes.
func (u *Upload) Encode() []byte {
	b := wire.AppendString([]byte{}, uploadFieldFile, u.File)
	b = wire.AppendString(b, uploadFieldHash, u.Hash)
	b = wire.AppendUint(b, uploadFieldSize, uint64(u.Size))
	b = wire.AppendString(b, uploadFieldFilename, u.Filename)
	b = wire.AppendString(b, uploadFieldType, u.Type)
	return appendGiven(appendGiven(b, uploadFieldData, u.Data), uploadFieldPermissions, u.Permissions)
}

// appendGiven appends a field unless it is nil, also if it is empty.
func appendGiven(b []byte, num protowire.Number, value []byte) []byte {
	if value == nil {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), value)
}

func (u *Upload) decode(b []byte) error {
	return fsm.EachField(b, func(num protowire.Number, data []byte, n uint64) error {
		switch num {
		case uploadFieldFile:
			u.File = string(data)
		case uploadFieldHash:
			u.Hash = string(data)
		case uploadFieldSize:
			u.Size = int64(n)
		case uploadFieldFilename:
			u.Filename = string(data)
		case uploadFieldType:
			u.Type = string(data)
		case uploadFieldData:
			u.Data = append([]byte{}, data...)
		case uploadFieldPermissions:
			u.Permissions = append([]byte{}, data...)
		}
		return nil
	})
}
