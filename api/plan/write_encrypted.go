package plan

import (
	"bytes"

	"quinto/api/kinds"
	"quinto/api/protocol"
	"quinto/fsm/canon"
)

// Clients encrypt the records of a collection that has data.quinto.encrypted. The server has no key.
// It only keeps a client that has none either from writing plain text there.

const (
	// jweField has all that clients store in an encrypted record.
	jweField = "jwe"
	// encryptedFile and encryptedType are the name and the type of each of its files.
	encryptedFile = "encrypted.bin"
	encryptedType = "application/octet-stream"
)

// encrypted reports whether the collection of a record is encrypted.
func (c *call) encrypted() (bool, error) {
	collection, err := c.load(len(c.path) - 2)
	if err != nil || !bytes.Contains(collection.Data, []byte(`"encrypted":true`)) {
		return false, err
	}
	flag, _ := canon.Value(collection.Data).GetPath("quinto", "encrypted")
	on, _ := flag.Bool()
	return on, nil
}

// checkEncryption refuses plain text in the new data of an encrypted record, and a mark on a
// collection that would not count.
func (w *write) checkEncryption(data canon.Value) error {
	switch w.Kind.Name {
	case "collection":
		if flag, set := data.GetPath("quinto", "encrypted"); set && flag.Kind() != canon.Bool {
			return protocol.Invalid(protocol.FieldError{Location: "body", Name: "data.quinto.encrypted", Description: "The value should be true or false."})
		}
	case "record":
		if on, err := w.encrypted(); !on {
			return err
		}
		return w.checkNoPlainText(data)
	}
	return nil
}

// checkNoPlainText lets fields pass that do not change. They are from before the collection was
// encrypted, or from a hook.
func (w *write) checkNoPlainText(data canon.Value) (err error) {
	stored := canon.Value(w.current.Data).Members()
	data.Each(func(name string, value canon.Value) bool {
		switch old, had := stored[name]; {
		case name == jweField && value.Kind() == canon.String:
		case name == attachmentField && (w.attaches || value.Kind() == canon.Null):
		case name == kinds.SchemaField && value.IsInt():
		case had && canon.Equal(old, value):
		default:
			err = protocol.Invalid(protocol.FieldError{Location: "body", Name: "data." + name,
				Description: "The collection is encrypted: a record can only have a text in " + jweField + "."})
		}
		return err == nil
	})
	return err
}
