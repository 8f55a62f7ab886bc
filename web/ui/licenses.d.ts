import type { Plugin } from 'vite';

export function licenses(file: string): Plugin;
