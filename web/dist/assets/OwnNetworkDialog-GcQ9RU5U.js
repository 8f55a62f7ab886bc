import"./index-lT7t2qdZ.js";import{N as t}from"./NetworkDialog-fKvj8BM8.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
