// Rules to begin with.
const set = { author: 'old == null ? user : old.?author.orValue(null)' };
const isAuthor = 'user != null && old.author == user';

export const templates = {
  own: {
    set,
    check: [{ on: ['update', 'delete'], if: isAuthor, else: 'Only the author can change this.' }],
  },
  moderated: {
    set,
    check: [
      {
        on: ['update', 'delete'],
        if: `member('moderators') || ${isAuthor}`,
        else: 'Only the author or a moderator can change this.',
      },
    ],
  },
  append: {
    set: { author: 'user', created: 'now' },
    check: [{ on: ['update', 'delete'], if: 'false', else: 'These records are final.' }],
  },
};
