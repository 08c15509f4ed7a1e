/** Every response of the server has this header, so that the browser can tell it from that of a proxy. */
export const OWN_HEADER = 'RainStorm-Response';
