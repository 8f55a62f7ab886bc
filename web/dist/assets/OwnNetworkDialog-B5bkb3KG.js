import"./index-B3A5hBke.js";import{N as t}from"./NetworkDialog-BekJTFdd.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
