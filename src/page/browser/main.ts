/** The page in the browser. It draws what `GET /api/view` says; see `../view.ts`. */
import { h, render } from 'preact';
import { App } from './app.ts';
import { restoreTheme } from './theme.ts';

restoreTheme();
const root = document.getElementById('page');
if (root !== null) render(h(App, {}), root);
