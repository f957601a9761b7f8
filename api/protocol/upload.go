package protocol

import (
	"google.golang.org/protobuf/encoding/protowire"

	"quinto/fsm"
)

// Upload is the form of a POST to the attachment of a record, after a node has stored its file.
type Upload struct {
	File     string // its name in the store
	Hash     string // SHA-256, in hex
	Size     int64  // bytes
	Filename string // as the client calls it, without folders
	Type     string // media type of its part, with the charset of a text; "": it had none
	Content  []byte // of a small file, which is in no store; nil: it is another one
	// Data and Permissions are the texts of these parts, not yet checked. nil: there was no such part.
	Data, Permissions []byte

	Resumable string // the id of a resumable upload; "": the file came with the form
	Step      Step   // of that upload
	Offset    int64  // of StepPiece: where File begins in the whole, in bytes
	Metadata  string // of StepBegin: the header Upload-Metadata
}

// Step says what happens to a resumable upload.
type Step uint8

// The steps. Their numbers travel between nodes.
const (
	StepAttach Step = iota // File has all its bytes, and becomes the attachment
	StepBegin              // it begins, with Size, Filename and Type
	StepPiece              // File is a part of it
	StepJoin               // a node is about to make one file of its pieces
	StepDelete             // the client gives it up
)

const (
	uploadFieldFile        protowire.Number = 1
	uploadFieldHash        protowire.Number = 2
	uploadFieldSize        protowire.Number = 3
	uploadFieldFilename    protowire.Number = 4
	uploadFieldType        protowire.Number = 5
	uploadFieldData        protowire.Number = 6
	uploadFieldPermissions protowire.Number = 7
	uploadFieldResumable   protowire.Number = 8
	uploadFieldStep        protowire.Number = 9
	uploadFieldOffset      protowire.Number = 10
	uploadFieldMetadata    protowire.Number = 11
	uploadFieldContent     protowire.Number = 12
)

// Encode returns the form in which u travels between nodes.
func (u *Upload) Encode() []byte {
	b := AppendString([]byte{}, uploadFieldFile, u.File)
	b = AppendString(b, uploadFieldHash, u.Hash)
	b = AppendUint(b, uploadFieldSize, uint64(u.Size))
	b = AppendString(b, uploadFieldFilename, u.Filename)
	b = AppendString(b, uploadFieldType, u.Type)
	b = appendGiven(appendGiven(b, uploadFieldData, u.Data), uploadFieldPermissions, u.Permissions)
	b = AppendString(b, uploadFieldResumable, u.Resumable)
	b = AppendUint(b, uploadFieldStep, uint64(u.Step))
	b = AppendUint(b, uploadFieldOffset, uint64(u.Offset))
	return appendGiven(AppendString(b, uploadFieldMetadata, u.Metadata), uploadFieldContent, u.Content)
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
		case uploadFieldContent:
			u.Content = append([]byte{}, data...)
		case uploadFieldResumable:
			u.Resumable = string(data)
		case uploadFieldStep:
			u.Step = Step(n)
		case uploadFieldOffset:
			u.Offset = int64(n)
		case uploadFieldMetadata:
			u.Metadata = string(data)
		}
		return nil
	})
}
