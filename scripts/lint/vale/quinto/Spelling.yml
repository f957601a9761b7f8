extends: spelling
message: "'%s' is misspelled, or missing in scripts/lint/vale/words.txt"
level: error
ignore: words.txt
filters: ["'s$"] # Kinto's
tests:
  - name: words that no dictionary has
    input: Kinto's ETags are linearizable.
    want: ""
  - name: a misspelled word
    input: It is mispelled.
    contains: "'mispelled' is misspelled"
