import { signal } from '@preact/signals';

const key = 'quinto.theme';

/** 'system', 'light' or 'dark' */
export const theme = signal(localStorage.getItem(key) ?? 'system');

export function setTheme(next) {
  theme.value = next;
  if (next === 'system') {
    localStorage.removeItem(key);
    delete document.documentElement.dataset.theme;
  } else {
    localStorage.setItem(key, next);
    document.documentElement.dataset.theme = next;
  }
}
